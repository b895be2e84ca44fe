// Simulates one machine: boots its agent, stops it when a stop is due or on a crash, and boots it again.

import type { ServerCredentials } from '@grpc/grpc-js';
import { type Boot, type BootOptions, endBoot, startBoot } from '../../../shared/agent/boot.ts';
import type { Agent, ServedAgent } from '../../../shared/agent/core/agent.ts';
import type { PendingStop } from '../../../shared/agent/core/call.ts';
import { backoffMs } from '../../../shared/async/backoff.ts';
import { sleep } from '../../../shared/async/clock.ts';
import type { Semaphore } from '../../../shared/async/semaphore.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { MockBootCredentials } from '../boot/boot-credentials.ts';

/**
 * STOPPED: shut down permanently, or not started yet. DOWN: between two boots. For example, a new node is PROVISIONING until
 * its run restarts it, then STOPPING and DOWN, and CONFIGURED after the next boot.
 */
export type Phase = 'STOPPED' | 'DOWN' | 'PROVISIONING' | 'CONFIGURED' | 'STOPPING';

export interface NodeOptions extends BootOptions {
  readonly newCredentials: () => Promise<MockBootCredentials>;
  /** Decorates the agent with a persona. Default: no decoration. */
  readonly decorate?: (agent: Agent) => ServedAgent;
  /** Limits how many nodes boot concurrently. */
  readonly boots: Semaphore;
  /** The mean downtime between two boots. */
  readonly downMs: number;
  readonly onPhase: (from: Phase, to: Phase) => void;
  /** The mean time until a boot in provisioning mode crashes. If undefined, the node never crashes. */
  readonly meanTimeToCrashMs?: number | undefined;
  /** Closes the node's currently open connections. */
  readonly cutConnections: () => void;
}

/** How long an in-flight SHUTDOWN report may delay a stop. */
const shutdownReportGraceMs = 1_000;

const bootBackoff = { initialMs: 1_000, maxMs: 30_000 };

interface MockBoot extends Boot {
  /** The agent with its persona applied. */
  readonly served: ServedAgent;
  readonly credentials: MockBootCredentials;
}

interface StopOptions {
  /** True if the node boots again. */
  readonly again: boolean;
  /** How long an in-flight report may take. */
  readonly reportGraceMs: number;
}

export class Node {
  readonly #options: NodeOptions;
  readonly #log: Logger;
  readonly #lifetime = new AbortController();
  #phase: Phase = 'STOPPED';
  #boot: MockBoot | undefined;
  /** The start, stop or restart that is in progress. */
  #transition: Promise<void> = Promise.resolve();

  constructor(options: NodeOptions) {
    this.#options = options;
    this.#log = options.log.child({ identity: options.identity });
  }

  get identity(): Identity {
    return this.#options.identity;
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** The current agent, or undefined while the node is down. */
  get agent(): Agent | undefined {
    return this.#boot?.agent;
  }

  /** The current agent with its persona applied. */
  get served(): ServedAgent | undefined {
    return this.#boot?.served;
  }

  /** The current boot's TLS credentials. Undefined while the node is down, and without TLS. */
  get serverCredentials(): ServerCredentials | undefined {
    return this.#boot?.credentials.serverCredentials?.();
  }

  /**
   * Boots the node. Resolves when the agent is serving. Retries a failed boot until {@link end} is called.
   */
  start(): Promise<void> {
    this.#transition = this.#bootWithRetry();
    return this.#transition;
  }

  /** Stops the node at process exit, allowing `graceMs` for its SHUTDOWN report. Its state stays on disk. */
  async end(graceMs: number): Promise<void> {
    this.#lifetime.abort();
    const boot = this.#takeBoot();
    if (boot !== undefined) {
      // A pending stop has already been announced.
      if (this.#phase !== 'STOPPING') boot.reporter?.announceStop();
      await endMockBoot(boot, graceMs);
    }
    await this.#transition;
    this.#enter('STOPPED');
  }

  /** Checks in without waiting for the interval, if the node is enrolled and configured. */
  reportNow(): void {
    this.#boot?.reporter?.reportNow();
  }

  /** Like {@link reboot}, but cuts the node's connections first. */
  crash(): void {
    if (this.#boot !== undefined) this.#options.cutConnections();
    this.reboot();
  }

  /**
   * Stops the node without a report, then boots it again from its disk. A commit that is in progress
   * completes, and connections drain as they do after Restart. Does nothing if the node is down.
   */
  reboot(): void {
    const boot = this.#takeBoot();
    if (boot === undefined) return;
    this.#trackTransition(this.#stopBoot(boot, { again: true, reportGraceMs: 0 }));
  }

  async #bootWithRetry(): Promise<void> {
    const { signal } = this.#lifetime;
    if (signal.aborted) return;
    this.#enter('DOWN');
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        await this.#options.boots.use(() => this.#bootOnce());
        return;
      } catch (error) {
        this.#log.error(
          { event: 'boot_failed', err: error },
          'the node failed to boot from its stored state; retrying',
        );
        const { clock, random } = this.#options;
        await sleep(clock, backoffMs(attempt, bootBackoff, random), signal).catch(() => {});
      }
    }
  }

  async #bootOnce(): Promise<void> {
    if (this.#lifetime.signal.aborted) return;
    // A commit that was in progress during a crash still calls its callback afterwards. Ignore that call.
    const ifCurrent = (action: () => void) => {
      if (this.#boot === boot) action();
    };
    const { newCredentials, decorate = (agent) => agent } = this.#options;
    const credentials = await newCredentials();
    const started = await startBoot({ ...this.#options, log: this.#log }, credentials, {
      onStopAccepted: (stop) => ifCurrent(() => this.#onStopAccepted(boot, stop)),
      onUpgradeAccepted: () => ifCurrent(() => this.#announceStop(boot)),
      onUpgradeFailed: () => ifCurrent(() => this.#cancelStop(boot)),
    }).catch((error: unknown) => {
      credentials.release();
      throw error;
    });
    const boot: MockBoot = { served: decorate(started.agent), credentials, ...started };
    if (this.#lifetime.signal.aborted) return await endMockBoot(boot, 0);
    this.#boot = boot;
    this.#enter(boot.provisioning ? 'PROVISIONING' : 'CONFIGURED');
    boot.reporter?.start();
    if (boot.provisioning) this.#scheduleCrash(boot);
  }

  /** Schedules a crash after an exponentially distributed delay. */
  #scheduleCrash(boot: MockBoot): void {
    const { meanTimeToCrashMs, clock, random } = this.#options;
    if (meanTimeToCrashMs === undefined) return;
    clock.setTimer(-Math.log(1 - random()) * meanTimeToCrashMs, () => {
      if (this.#boot === boot) this.crash();
    });
  }

  #onStopAccepted(boot: MockBoot, { rpc, at }: PendingStop): void {
    const { clock } = this.#options;
    this.#announceStop(boot);
    clock.setTimer(at - clock.monotonic(), () => {
      if (this.#boot !== boot) return;
      this.#takeBoot();
      this.#trackTransition(
        this.#stopBoot(boot, { again: rpc !== 'Shutdown', reportGraceMs: shutdownReportGraceMs }),
      );
    });
  }

  #trackTransition(transition: Promise<void>): void {
    this.#transition = transition.catch((error) => {
      this.#log.error(
        { event: 'stop_failed', err: error },
        'the node failed to stop or restart, and stays down',
      );
    });
  }

  /** Reports SHUTDOWN immediately, so that no new run starts on the node. */
  #announceStop(boot: MockBoot): void {
    if (this.#phase === 'STOPPING') return;
    this.#enter('STOPPING');
    boot.reporter?.announceStop();
  }

  #cancelStop(boot: MockBoot): void {
    this.#enter('PROVISIONING');
    boot.reporter?.resume();
  }

  async #stopBoot(boot: MockBoot, { again, reportGraceMs }: StopOptions): Promise<void> {
    const { clock, random, downMs } = this.#options;
    this.#log.debug({ event: 'node_stopping', again }, 'going down');
    const down = endMockBoot(boot, reportGraceMs);
    if (again) {
      this.#enter('DOWN');
      await sleep(clock, downMs * (0.5 + random()), this.#lifetime.signal).catch(() => {});
      await down;
      await this.#bootWithRetry();
    } else {
      await down;
      this.#enter('STOPPED');
    }
  }

  #takeBoot(): MockBoot | undefined {
    const boot = this.#boot;
    this.#boot = undefined;
    return boot;
  }

  #enter(phase: Phase): void {
    const from = this.#phase;
    if (from === phase) return;
    this.#phase = phase;
    this.#options.onPhase(from, phase);
  }
}

async function endMockBoot(boot: MockBoot, reportGraceMs: number): Promise<void> {
  await endBoot(boot, reportGraceMs);
  boot.credentials.release();
}

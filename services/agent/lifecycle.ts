// Runs the boots of the agent one after another. A restart is a new boot in the same process.

import {
  type Boot,
  type BootCredentials,
  type BootOptions,
  endBoot,
  startBoot,
} from '../../shared/agent/boot.ts';
import type { PendingStop } from '../../shared/agent/core/call.ts';
import { type BootCertificate, newBootCertificate } from '../../shared/agent/reports/boot-certificate.ts';
import { backoffMs } from '../../shared/async/backoff.ts';
import { sleep } from '../../shared/async/clock.ts';
import { messageOf } from '../../shared/errors.ts';
import type { ServedBoot } from './api/listener.ts';

export interface LifecycleOptions {
  readonly boot: BootOptions;
  readonly credentialsFor: (certificate: BootCertificate) => BootCredentials;
  readonly exitAfterUpgrade: boolean;
  /** Aborted when the process is stopping. */
  readonly signal: AbortSignal;
}

/** Why the agent ends. */
export type ExitCause = 'SIGNAL' | 'SHUTDOWN' | 'UPGRADED';

type BootEnd = PendingStop['rpc'] | 'SIGNAL' | 'INTERRUPTED';

const reportGraceMs = 2_000;
const retryBackoff = { initialMs: 1_000, maxMs: 60_000 };

export class Lifecycle {
  readonly #options: LifecycleOptions;
  #current: (Boot & ServedBoot) | undefined;
  #endCurrent: ((end: BootEnd) => void) | undefined;
  #tasks: (() => Promise<void>)[] = [];
  #startError: string | undefined;
  /** True while an accepted stop or upgrade is about to end the boot. */
  #isEnding = false;
  #exitCause: ExitCause | undefined;

  constructor(options: LifecycleOptions) {
    this.#options = options;
  }

  /** Undefined between boots and during activation. */
  get current(): (Boot & ServedBoot) | undefined {
    return this.#current;
  }

  /** Why the last boot could not start; undefined if it started. */
  get startError(): string | undefined {
    return this.#startError;
  }

  /** Boots until the node is shut down or the signal is aborted. A boot that fails to start is retried. */
  async run(): Promise<ExitCause> {
    const { signal, exitAfterUpgrade } = this.#options;
    const { clock, random, log } = this.#options.boot;
    let failures = 0;
    while (!signal.aborted) {
      for (const task of this.#tasks.splice(0)) await task();
      if (this.#exitCause !== undefined) return this.#exitCause;
      try {
        const end = await this.#runBoot();
        if (end === 'Shutdown') return 'SHUTDOWN';
        if (end === 'UpdateRelease' && exitAfterUpgrade) return 'UPGRADED';
        failures = 0;
      } catch (error) {
        if (signal.aborted) break;
        this.#startError = messageOf(error);
        log.error({ event: 'boot_failed', err: error }, 'cannot start the node; retrying');
        if (this.#tasks.length > 0) continue;
        await sleep(clock, backoffMs(++failures, retryBackoff, random), signal).catch(() => {});
      }
    }
    return 'SIGNAL';
  }

  /** Ends the current boot, runs `task` while no boot uses the state, and boots again. Waits for an activation. */
  betweenBoots(task: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#tasks.push(() => task().then(resolve, reject));
      this.#endCurrent?.('INTERRUPTED');
    });
  }

  /** Ends the current boot and starts no other. Waits for an activation. */
  shutDown(): Promise<void> {
    return this.betweenBoots(async () => {
      this.#exitCause = 'SHUTDOWN';
    });
  }

  /** Ends the agent after the running activation, so that the service manager starts another version. */
  exitForUpgrade(): void {
    this.beforeNextBoot(() => {
      this.#exitCause ??= 'UPGRADED';
    });
  }

  /** Like {@link betweenBoots}, but lets a pending stop or upgrade end the boot instead of interrupting it. */
  beforeNextBoot(task: () => void): void {
    this.#tasks.push(async () => task());
    if (!this.#isEnding) this.#endCurrent?.('INTERRUPTED');
  }

  async #runBoot(): Promise<BootEnd> {
    const { signal, credentialsFor, boot: options } = this.#options;
    const { clock, log } = options;
    const { promise: ended, resolve: end } = Promise.withResolvers<BootEnd>();
    this.#isEnding = false;
    const reportStop = () => {
      if (!this.#isEnding) boot.reporter?.announceStop();
      this.#isEnding = true;
    };

    const certificate = await newBootCertificate(options.identity, clock.now());
    const boot = await startBoot(options, credentialsFor(certificate), {
      onStopAccepted: ({ rpc, runId, at }) => {
        log.info({ event: 'stop_accepted', run_id: runId }, `${rpc} accepted`);
        reportStop();
        clock.setTimer(at - clock.monotonic(), () => end(rpc));
      },
      onUpgradeAccepted: reportStop,
      onUpgradeFailed: () => {
        this.#isEnding = false;
        boot.reporter?.resume();
        if (this.#tasks.length > 0) end('INTERRUPTED');
      },
    });
    this.#startError = undefined;
    if (signal.aborted || this.#tasks.length > 0) {
      await endBoot(boot, 0);
      return 'INTERRUPTED';
    }

    log.info(
      {
        event: boot.provisioning ? 'awaiting_provisioning' : 'node_configured',
        provisioning: boot.provisioning,
      },
      boot.provisioning ? 'waiting to be provisioned' : 'node is configured',
    );
    const onAbort = () => end('SIGNAL');
    signal.addEventListener('abort', onAbort);
    this.#current = { certificate, ...boot };
    this.#endCurrent = end;
    boot.reporter?.start();
    const cause = await ended;
    signal.removeEventListener('abort', onAbort);
    this.#current = undefined;
    this.#endCurrent = undefined;
    reportStop();
    await endBoot(boot, reportGraceMs);
    return cause;
  }
}

// A simulated machine: by default a mock node on a fake disk. A test can start, crash and reboot it.

import { randomBytes, randomUUID } from 'node:crypto';
import { MockPlatform } from '../../../services/mock-node/platform/mock-platform.ts';
import { Node, type Phase } from '../../../services/mock-node/swarm/node.ts';
import type { Agent } from '../../../shared/agent/core/agent.ts';
import type { Platform } from '../../../shared/agent/core/platform.ts';
import type { Report } from '../../../shared/agent/reports/report.ts';
import type { Files } from '../../../shared/agent/state/files.ts';
import { NodeKey } from '../../../shared/agent/state/node-key.ts';
import { NodeStore } from '../../../shared/agent/state/node-store.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import type { Identity, RunId } from '../../../shared/model/identity.ts';
import { type Logger, loggerTo } from '../../../shared/telemetry/logger.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import { CrashingFiles } from '../../support/fakes/crashing-files.ts';
import type { FakeClock } from '../../support/fakes/fake-clock.ts';
import { type NodeOnDisk, readNodeState } from '../../support/node-state/read-node-state.ts';
import { newCertificate, newCsr } from './boot-keys.ts';
import { withPowerLossCallback } from './power-loss.ts';
import { ProcessInstance } from './process-instance.ts';

/** One process of a node's agent. Its clock stops when it exits. */
export interface AgentProcess {
  readonly identity: Identity;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The disk and the platform that an agent runs on. */
export interface Machine {
  /** Holds the agent's state. */
  readonly directory: string;
  readonly files: Files;
  newPlatform(agent: AgentProcess): Platform;
}

export interface SimulatedNodeOptions {
  /** Replaces the mock platform and the fake disk. */
  readonly machine?: Machine | undefined;
  readonly identity: Identity;
  /** All nodes use the same port. */
  readonly ip: string;
  readonly clock: FakeClock;
  readonly random: Random;
  readonly token: Secret | undefined;
  readonly secret: Secret;
  readonly hasNodeKey: boolean;
  readonly hasTls: boolean;
  readonly version: string;
  /** Makes one attempt to report to discovery, and returns the milliseconds until the next report. */
  readonly report: (report: Report, certificateSha256: string, ip: string) => Promise<number>;
}

/** The node's current boot. */
export interface NodeBoot {
  readonly agent: Agent;
  readonly certificateSha256: string;
  /** Aborted when the boot's connections break. */
  readonly ended: AbortSignal;
}

/** A configuration that the node committed. */
export interface Commit {
  readonly runId: RunId;
  readonly digest: string;
}

export interface CrashOptions {
  /** The downtime. Defaults to 1 s. */
  readonly downMs?: number;
  /** Returns how many unsynced writes reach the disk. Defaults to all, as in a process crash. */
  readonly kept?: (unsynced: number) => number;
}

const downMs = 1_000;
const upgradeTimeMs = 500;
const port = 7430;

export class SimulatedNode {
  readonly #options: SimulatedNodeOptions;
  readonly directory: string;
  readonly files = new CrashingFiles();
  /** Excludes repeated commits of the pending configuration. */
  readonly commits: Commit[] = [];
  boots = 0;
  /** The node's error log lines, such as a failure to start from its disk. */
  readonly errors: string[] = [];
  crashes = 0;
  /** The error of the wall clock. */
  clockOffsetMs = 0;
  #proc = new ProcessInstance();
  #node: Node | undefined;
  #changesSeen = 0;
  #store: NodeStore | undefined;
  #certificate = '';
  #connections = new AbortController();
  /** True while the node is down and scheduled to boot. */
  #restarting = false;
  #gone = false;

  constructor(options: SimulatedNodeOptions) {
    this.#options = options;
    this.directory = `/nodes/${options.identity}`;
  }

  get identity(): Identity {
    return this.#options.identity;
  }

  get address(): string {
    return `${this.#options.ip}:${port}`;
  }

  /** True after {@link vanish}. */
  get isGone(): boolean {
    return this.#gone;
  }

  get phase(): Phase {
    if (this.#gone) return 'STOPPED';
    return this.#restarting ? 'DOWN' : (this.#node?.phase ?? 'STOPPED');
  }

  /** Undefined while the node is down. */
  get boot(): NodeBoot | undefined {
    const agent = this.#node?.agent;
    if (agent === undefined || this.#proc.hasExited) return undefined;
    return { agent, certificateSha256: this.#certificate, ended: this.#connections.signal };
  }

  /** Boots from the disk. Does nothing if the node is running or restarting. */
  start(): void {
    if (this.phase !== 'STOPPED' || this.#gone) return;
    this.#boot();
  }

  /** Kills the process or the whole machine, and boots again after the downtime. */
  crash({ downMs: ms = downMs, kept = (unsynced) => unsynced }: CrashOptions = {}): void {
    if (this.#restarting || this.phase === 'STOPPED') return;
    this.crashes += 1;
    this.#goDown(ms, kept);
    // Stop writes that are in flight from reaching the disk.
    this.files.crashAt(1);
  }

  /** Cuts the power during the nth disk change from now, counted from 1. See {@link crash}. */
  cutPowerAt(change: number): void {
    this.files.crashAt(change);
  }

  /** Shuts down gracefully, reporting it to discovery, and boots again. */
  reboot(ms = downMs): void {
    const node = this.#node;
    if (this.#restarting || node === undefined || this.phase === 'STOPPED') return;
    const proc = this.#proc;
    void node.end(1_000).then(() => {
      if (!proc.hasExited) this.#goDown(ms, (unsynced) => unsynced);
    });
  }

  /** Kills the machine permanently, without a report. */
  vanish(): void {
    this.#gone = true;
    this.#proc.end();
    this.#connections.abort();
  }

  /** True if the node is up and its disk has changed since this last returned true. */
  get diskHasChanged(): boolean {
    if (this.boot === undefined || this.files.operations === this.#changesSeen) return false;
    this.#changesSeen = this.files.operations;
    return true;
  }

  /** Returns a file of the fake disk, by its path in the node's directory. */
  readText(path: string): string | undefined {
    return this.files.snapshot().get(`${this.directory}/${path}`)?.content.toString();
  }

  onDisk(): Promise<NodeOnDisk> {
    return readNodeState(this.directory, this.files);
  }

  #goDown(ms: number, kept: (unsynced: number) => number): void {
    this.#proc.end();
    this.#connections.abort();
    this.#restarting = true;
    this.#options.clock.setTimer(ms, () => {
      if (this.#gone) return;
      this.files.reboot(kept);
      this.#restarting = false;
      this.#boot();
    });
  }

  #mockMachine(proc: ProcessInstance): Machine {
    const { directory } = this;
    const files = withPowerLossCallback(this.files, () => this.crash({ kept: () => 0 }));
    const options = { directory, files: proc.files(files), upgradable: true, upgradeTimeMs };
    return { directory, files, newPlatform: (agent) => new MockPlatform({ ...agent, ...options }) };
  }

  #boot(): void {
    const { identity, ip, random, secret, token, version, report } = this.#options;
    const proc = new ProcessInstance();
    const machine = this.#options.machine ?? this.#mockMachine(proc);
    const { directory } = machine;
    const files = proc.files(machine.files);
    const clock = proc.clock(this.#options.clock, () => this.clockOffsetMs);
    const log = loggerTo(
      { write: (line) => this.errors.push(line) },
      { service: 'node', site: 'default', level: 'error' },
    );
    this.#proc = proc;
    const node = new Node({
      identity,
      host: ip,
      port,
      version,
      platform: machine.newPlatform({ identity, clock, log }),
      boots: new Semaphore(1),
      downMs,
      newCredentials: async () => {
        const certificate = this.#options.hasTls ? newCertificate() : undefined;
        const sha256 = certificate?.sha256 ?? '';
        this.#certificate = sha256;
        const registry = {
          report: (nodeReport: Report, signal: AbortSignal) =>
            proc.during(() => unlessAborted(report(nodeReport, sha256, ip), signal)),
        };
        const credentials = { certificate, token, secret, provisioningByDefault: false, registry };
        return { ...credentials, release: () => {} };
      },
      newCsr,
      newStore: () => {
        this.#store = new NodeStore({ identity, directory, files, disk: new Semaphore(4) });
        return this.#store;
      },
      openNodeKey: this.#options.hasNodeKey ? () => NodeKey.open(files, directory, identity) : undefined,
      randomBytes,
      newEventId: randomUUID,
      clock,
      random,
      log,
      onPhase: (_from, to) => this.#entered(proc, to),
      onCommitted: () => this.#committed(),
      cutConnections: () => this.#connections.abort(),
    });
    this.#node = node;
    void node.start();
  }

  #entered(proc: ProcessInstance, phase: Phase): void {
    if (proc !== this.#proc) return;
    if (phase === 'PROVISIONING' || phase === 'CONFIGURED') {
      this.boots += 1;
      this.#connections = new AbortController();
    } else if (phase !== 'STOPPING') {
      this.#connections.abort();
    }
  }

  #committed(): void {
    const configuration = this.#store?.state.configuration;
    if (configuration === undefined)
      throw new Error('onCommitted was called, but the store has no configuration');
    this.commits.push({ runId: configuration.runId, digest: configuration.digest });
  }
}

/** Rejects as soon as the signal aborts. */
function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

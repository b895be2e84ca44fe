// The fleet: what the provisioner knows of its nodes, and what becomes of them (design, section 5). Ties
// the table of admission, the records, the workers and the table of outcomes together.

import type { Clock } from '../../../shared/async/clock.js';
import type { Random } from '../../../shared/async/random.js';
import type { BootId, Identity } from '../../../shared/model/identity.js';
import type { EventSink, ReleaseCause } from '../model/event.js';
import type { Conflict, NodeEvent, NodeGoneEvent, ProvisionedEvent, Sighting } from '../model/node-event.js';
import type { StartRun } from '../run/run.js';
import { type ActivationFailuresOptions, handleActivationFailure } from './activation-failures.js';
import { type Action, admission, classifyEvent, type HostState } from './admission.js';
import type { Breaker } from './breaker.js';
import { Counters } from './counters.js';
import { Enqueuer } from './enqueuer.js';
import { type Host, learnBootOfRun, recordEvent } from './host.js';
import { HostReader, type HostView } from './host-reader.js';
import { Hosts } from './hosts.js';
import { Incumbents, type LivenessCheck } from './incumbents.js';
import { OperatorRequests } from './operator-requests.js';
import { RunCompletionHandler } from './run-completion.js';
import type { StalenessPolicy } from './staleness.js';
import { UpgradedBoots } from './upgraded-boots.js';
import { Workers } from './workers.js';

export interface FleetOptions extends Pick<ActivationFailuresOptions, 'rolledBack'> {
  /** Runs that go on at once. */
  readonly workers: number;
  /** Hosts that the queue holds. */
  readonly queueLimit: number;
  readonly holdMs: number;
  readonly backoffMaxMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly staleness: StalenessPolicy;
  /** The same that runs tell of the helper. */
  readonly breaker: Breaker;
  readonly startRun: StartRun;
  readonly isStillThere: LivenessCheck;
  /** Told of each node that came up configured, unless another that is there has its name. */
  readonly onProvisioned: (event: ProvisionedEvent) => void;
  /** Told of each host that is forgotten, as it was. */
  readonly onRelease?: (host: HostView, cause: ReleaseCause) => void;
  readonly sink: EventSink;
}

/** The fleet in numbers, at this moment. */
export interface FleetStatus {
  readonly hosts: Readonly<Record<HostState, number>>;
  readonly queued: number;
  readonly oldestQueuedMs: number;
  readonly busyWorkers: number;
}

type HostEvent = Sighting | NodeGoneEvent | ProvisionedEvent;

export class Fleet {
  /** For those who only look. */
  readonly hostReader: HostReader;
  /** For operators. */
  readonly requests: OperatorRequests;
  readonly #clock: Clock;
  readonly #sink: EventSink;
  readonly #hosts: Hosts;
  readonly #workers: Workers;
  readonly #enqueuer: Enqueuer;
  readonly #incumbents: Incumbents;
  readonly #counters: Counters;
  readonly #upgradedBoots: UpgradedBoots;
  readonly #onProvisioned: (event: ProvisionedEvent) => void;
  readonly #activationFailures: ActivationFailuresOptions;
  #paused = false;
  #stopping = false;

  constructor(options: FleetOptions) {
    const { clock, sink, staleness, holdMs, backoffMaxMs } = options;
    const counters = new Counters(clock);
    const hosts = new Hosts({
      ...options,
      onRelease: (host, cause) => options.onRelease?.(this.hostReader.view(host), cause),
    });
    this.hostReader = new HostReader({ hosts, counters, staleness, clock });
    const policy = () => ({ holdMs, backoffMaxMs, intervalMs: staleness.intervalMs });
    const upgradedBoots = new UpgradedBoots(clock);
    const parts = { ...options, hosts, counters, upgradedBoots, policy };
    const enqueuer = new Enqueuer({ ...parts, queued: () => this.#workers.fill() });
    const blockedReason = () => (this.#stopping ? 'STOPPING' : this.#paused ? 'PAUSED' : undefined);
    const mayAdmit = () => blockedReason() === undefined;
    this.requests = new OperatorRequests({ ...parts, blockedReason, queued: () => this.#workers.fill() });
    const completion = new RunCompletionHandler({ ...parts, enqueuer, mayAdmit });
    this.#clock = clock;
    this.#sink = sink;
    this.#hosts = hosts;
    this.#enqueuer = enqueuer;
    this.#counters = counters;
    this.#activationFailures = { ...parts, enqueuer };
    this.#upgradedBoots = upgradedBoots;
    this.#incumbents = new Incumbents(options.isStillThere);
    this.#onProvisioned = (event) => {
      counters.reportedConfigured(event.node.identity, event.node.bootId);
      options.onProvisioned(event);
    };
    this.#workers = new Workers({
      ...parts,
      mayStart: mayAdmit,
      ended: (host, result, incompleteRun) => completion.ended(host, result, incompleteRun),
    });
    options.breaker.watch({
      opened: () => this.#workers.interrupt('BREAKER'),
      mayStart: () => this.#workers.fill(),
    });
  }

  get status(): FleetStatus {
    return {
      hosts: this.#hosts.counts,
      queued: this.#hosts.queued,
      oldestQueuedMs: this.#hosts.oldestQueuedMs,
      busyWorkers: this.#workers.busy,
    };
  }

  /** Takes what a discovery service says of a node. */
  handle(event: NodeEvent): void {
    if (event.type === 'CONFLICT') this.#publishConflict(event);
    else this.#apply(event);
    this.#workers.fill();
  }

  /** Resets the node's count of activation failures, because one of its runs was confirmed. */
  confirmed(identity: Identity): void {
    this.#counters.confirmed(identity);
  }

  /** Admits nobody, starts nothing, and interrupts the runs before their point of no return. */
  pause(): void {
    this.#paused = true;
    this.#workers.interrupt('PAUSED');
  }

  resume(): void {
    this.#paused = false;
    this.#workers.fill();
  }

  /** Starts nothing any more and waits for the end of the runs, which are told that they have `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#stopping = true;
    await this.#workers.stop(graceMs);
    this.#counters.stopPurging();
    this.#upgradedBoots.stopPurging();
  }

  /** @param deadBoot the boot that was asked and did not answer, where one was */
  #apply(event: HostEvent, deadBoot?: BootId): void {
    const { identity, bootId } = event.node;
    // It makes room for the boot with the release that it was told to change to, which may not be sighted yet.
    const isReplaced = this.#upgradedBoots.has(identity, bootId);
    const host = this.#hosts.get(identity);
    if (host === undefined) {
      const action = admission.UNKNOWN[classifyEvent(event.type, isReplaced ? 'REPLACED' : 'NEW')];
      if ('activationFailure' in event && action === 'ADMIT') {
        handleActivationFailure(this.#activationFailures, event, undefined);
      }
      if (action === 'ADMIT' && !this.#paused && !this.#stopping) this.#enqueuer.admit(event.node);
      if (event.type === 'PROVISIONED') this.#onProvisioned(event);
      return;
    }
    learnBootOfRun(host);
    settleRun(host, event);
    const category = classifyEvent(event.type, isReplaced ? 'REPLACED' : host.boots.relation(bootId));
    if (category !== 'NOTHING' && claimsIdentity(host, event) && host.node.bootId !== deadBoot) {
      this.#checkIncumbent(host, event);
    } else {
      if ('activationFailure' in event && category !== 'NOTHING') {
        handleActivationFailure(this.#activationFailures, event, host);
      }
      this.#act(admission[host.state.kind][category], host, event);
      if (event.type === 'PROVISIONED') this.#onProvisioned(event);
    }
  }

  #act(action: Action, host: Host, event: HostEvent): void {
    const now = this.#clock.monotonic();
    switch (action) {
      case 'IGNORE':
      case 'ADMIT':
        return;
      case 'REFRESH':
      case 'REFRESH_AND_FORGET':
      case 'NOTE':
        recordEvent(host, event, now);
        return;
      case 'NOTE_AND_SUPERSEDE':
        recordEvent(host, event, now);
        if (host.state.kind === 'RUNNING') host.state.run.interrupt('SUPERSEDED');
        return;
      case 'END_HOLD':
        recordEvent(host, event, now);
        this.#enqueuer.endHold(host);
        return;
      case 'RELEASE':
        this.#hosts.release(host, event.type === 'PROVISIONED' ? 'CONFIGURED' : 'GONE');
    }
  }

  /** Another discovery service names another boot: two machines under one name, or the node moved on. */
  #checkIncumbent(host: Host, event: HostEvent): void {
    const incumbent = host.node;
    this.#incumbents.check(incumbent, (isAlive) => {
      if (isAlive) {
        const { address: newcomerAddress, bootId: newcomerBootId } = event.node;
        this.#publishConflict({ type: 'CONFLICT', node: incumbent, newcomerAddress, newcomerBootId });
        return;
      }
      this.#apply(event, incumbent.bootId);
      this.#workers.fill();
    });
  }

  #publishConflict({ node, newcomerAddress, newcomerBootId }: Conflict): void {
    const { identity, address, bootId } = node;
    const newcomer = { newcomerAddress, newcomerBootId };
    this.#sink.publish({ type: 'NODE_CONFLICT', identity, address, bootId, ...newcomer });
  }
}

/**
 * Whether another discovery service than the host's own, or that one restarted, speaks of another boot than the host
 * is in. A boot is known by its certificate too: its id is no secret, and a service that has not met the node cannot
 * tell who speaks for it.
 */
function claimsIdentity(host: Host, { node }: HostEvent): boolean {
  if (node.discovery === host.node.discovery && node.epoch === host.node.epoch) return false;
  return node.bootId !== host.boots.current || node.certificateSha256 !== host.node.certificateSha256;
}

/** The node came up with the configuration of the run that is still busy with it. */
function settleRun(host: Host, event: HostEvent): void {
  if (event.type !== 'PROVISIONED' || host.state.kind !== 'RUNNING') return;
  const { run } = host.state;
  if (event.runId === run.runId) run.settle();
}

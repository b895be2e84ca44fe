// The fleet: applies node events to hosts through the admission table, and schedules runs on the workers.

import type { Clock } from '../../../shared/async/clock.js';
import type { Random } from '../../../shared/async/random.js';
import type { BootId, Identity } from '../../../shared/model/identity.js';
import { isCallHome } from '../../../shared/model/route.js';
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
import { type RestoredNode, RestoredWaits } from './restored-waits.js';
import { RunCompletionHandler } from './run-completion.js';
import type { StalenessPolicy } from './staleness.js';
import { UpgradedBoots } from './upgraded-boots.js';
import { Workers } from './workers.js';

export interface FleetOptions extends Pick<ActivationFailuresOptions, 'rolledBack'> {
  /** The maximum number of concurrent runs. */
  readonly workers: number;
  /** The maximum number of queued hosts. */
  readonly queueLimit: number;
  readonly holdMs: number;
  readonly backoffMaxMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly staleness: StalenessPolicy;
  /** Must be the same breaker that runs report helper results to. */
  readonly breaker: Breaker;
  readonly startRun: StartRun;
  readonly isStillThere: LivenessCheck;
  /** Called when a node has started with a configuration, unless another live node owns its identity. */
  readonly onProvisioned: (event: ProvisionedEvent) => void;
  /** Called just before a host is released. */
  readonly onRelease?: (host: HostView, cause: ReleaseCause) => void;
  readonly sink: EventSink;
  /** In a cluster, returns false while this member may start no run. */
  readonly hasLease?: () => boolean;
  /** In a cluster, returns false if another member is responsible for the node. */
  readonly isAssigned?: (identity: Identity) => boolean;
}

/** A snapshot of the fleet's counts. */
export interface FleetStatus {
  readonly hosts: Readonly<Record<HostState, number>>;
  readonly queued: number;
  readonly oldestQueuedMs: number;
  readonly busyWorkers: number;
}

type HostEvent = Sighting | NodeGoneEvent | ProvisionedEvent;

export class Fleet {
  readonly hostReader: HostReader;
  readonly requests: OperatorRequests;
  readonly #clock: Clock;
  readonly #sink: EventSink;
  readonly #hosts: Hosts;
  readonly #workers: Workers;
  readonly #enqueuer: Enqueuer;
  readonly #incumbents: Incumbents;
  readonly #counters: Counters;
  readonly #upgradedBoots: UpgradedBoots;
  readonly #restoredWaits: RestoredWaits;
  readonly #onProvisioned: (event: ProvisionedEvent) => void;
  readonly #activationFailures: ActivationFailuresOptions;
  readonly #hasLease: () => boolean;
  readonly #leaving = new Set<Identity>();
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
    const restoredWaits = new RestoredWaits(clock);
    const parts = { ...options, hosts, counters, upgradedBoots, restoredWaits, policy };
    const enqueuer = new Enqueuer({ ...parts, queued: () => this.#workers.fill() });
    const blockedReason = () => (this.#stopping ? 'STOPPING' : this.#paused ? 'PAUSED' : undefined);
    const mayAdmit = () => blockedReason() === undefined;
    this.requests = new OperatorRequests({ ...parts, blockedReason, queued: () => this.#workers.fill() });
    const completion = new RunCompletionHandler({ ...parts, enqueuer, mayAdmit });
    this.#hasLease = options.hasLease ?? (() => true);
    this.#clock = clock;
    this.#sink = sink;
    this.#hosts = hosts;
    this.#enqueuer = enqueuer;
    this.#counters = counters;
    this.#activationFailures = { ...parts, enqueuer };
    this.#upgradedBoots = upgradedBoots;
    this.#restoredWaits = restoredWaits;
    this.#incumbents = new Incumbents(options.isStillThere, clock);
    this.#onProvisioned = (event) => {
      counters.reportedConfigured(event.node.identity, event.node.bootId);
      options.onProvisioned(event);
    };
    this.#workers = new Workers({
      ...parts,
      mayStart: () => mayAdmit() && this.#hasLease(),
      ended: (host, result, incompleteRun) => {
        completion.ended(host, result, incompleteRun);
        const next = this.#leaving.delete(host.identity) ? hosts.get(host.identity) : undefined;
        if (next !== undefined) hosts.drop(next);
      },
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

  /** Applies an event from a discovery service. */
  handle(event: NodeEvent): void {
    if (event.type === 'CONFLICT') this.#publishConflict(event);
    else this.#apply(event);
    this.#workers.fill();
  }

  /** Restores a node's failure counts, and the wait that applies when it is next sighted. */
  restore(identity: Identity, node: RestoredNode): void {
    this.#counters.restore(identity, node);
    this.#restoredWaits.restore(identity, node);
  }

  /** Resets the node's count of activation failures, because one of its runs was confirmed. */
  confirmed(identity: Identity): void {
    this.#counters.confirmed(identity);
  }

  /** Stops admitting nodes and starting runs, and interrupts runs that are before their point of no return. */
  pause(): void {
    this.#paused = true;
    this.#workers.interrupt('PAUSED');
  }

  resume(): void {
    this.#paused = false;
    this.#workers.fill();
  }

  /** Starts runs if the lease is valid, and otherwise interrupts those before their point of no return. */
  leaseChanged(): void {
    if (this.#hasLease()) this.#workers.fill();
    else this.#workers.interrupt('NO_LEASE');
  }

  /** Drops the hosts that move to another member. A running host is dropped when its run ends. */
  dropUnassigned(matches: (identity: Identity) => boolean): void {
    for (const host of [...this.#hosts.from('')].filter(({ identity }) => matches(identity))) {
      if (host.state.kind === 'RUNNING') {
        this.#leaving.add(host.identity);
        host.state.run.interrupt('HANDOVER');
      } else {
        this.#hosts.drop(host);
      }
    }
  }

  /** The hosts that are dropped when their runs end. */
  get leaving(): ReadonlySet<Identity> {
    return this.#leaving;
  }

  /** Stops starting runs, gives active runs `graceMs` to finish, and waits for them. */
  async stop(graceMs: number): Promise<void> {
    this.#stopping = true;
    this.#incumbents.stop();
    await this.#workers.stop(graceMs);
    this.#counters.stopPurging();
    this.#upgradedBoots.stopPurging();
  }

  /** @param deadBoot the incumbent's boot, if it has just failed a liveness check */
  #apply(event: HostEvent, deadBoot?: BootId): void {
    const { identity, bootId } = event.node;
    // A boot that was just upgraded counts as replaced, even if its successor has not been sighted yet.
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

  /** Resolves a competing claim to an identity: it is a conflict if the incumbent still answers, else a new boot. */
  #checkIncumbent(host: Host, event: HostEvent): void {
    const incumbent = host.node;
    const onResult = (isAlive: boolean) => {
      if (isAlive) {
        const { address: newcomerAddress, bootId: newcomerBootId } = event.node;
        this.#publishConflict({ type: 'CONFLICT', node: incumbent, newcomerAddress, newcomerBootId });
        return;
      }
      this.#apply(event, incumbent.bootId);
      this.#workers.fill();
    };
    // Nodes that call home share addresses, and a node that announced its stop has not stalled.
    const isReboot = event.node.address === incumbent.address && !isCallHome(incumbent.address);
    const mayBeStalled = !isReboot && host.left === undefined;
    this.#incumbents.check(incumbent, onResult, mayBeStalled);
  }

  #publishConflict({ node, newcomerAddress, newcomerBootId }: Conflict): void {
    const { identity, address, bootId } = node;
    const newcomer = { newcomerAddress, newcomerBootId };
    this.#sink.publish({ type: 'NODE_CONFLICT', identity, address, bootId, ...newcomer });
  }
}

/**
 * Returns true if a different or restarted discovery service reports a boot other than the host's current one.
 *
 * The certificate is compared too, because a boot ID is not secret and a discovery service that has never seen the
 * node cannot detect an impostor.
 */
function claimsIdentity(host: Host, { node }: HostEvent): boolean {
  if (node.discovery === host.node.discovery && node.epoch === host.node.epoch) return false;
  return node.bootId !== host.boots.current || node.certificateSha256 !== host.node.certificateSha256;
}

/** Settles the host's active run if the node reports that it started with that run's configuration. */
function settleRun(host: Host, event: HostEvent): void {
  if (event.type !== 'PROVISIONED' || host.state.kind !== 'RUNNING') return;
  const { run } = host.state;
  if (event.runId === run.runId) run.settle();
}

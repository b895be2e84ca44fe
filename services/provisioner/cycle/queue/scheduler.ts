// Applies node events to hosts through the admission table, and schedules runs on the workers.

import type { Clock } from '../../../../shared/async/clock.ts';
import { findCause } from '../../../../shared/model/causes.ts';
import type { BootId, Identity } from '../../../../shared/model/identity.ts';
import type { ReleaseCause } from '../../model/event.ts';
import type { HostEvent } from '../../model/node-event.ts';
import { isUpgradedBoot } from '../../model/node-past.ts';
import { lastFinishedRun, type RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { StartRun } from '../run/run.ts';
import { type ActivationFailuresOptions, handleActivationFailure } from './activation-failures.ts';
import { type Action, admission, classifyEvent, type HostState } from './admission.ts';
import type { Breaker } from './breaker.ts';
import { Enqueuer, type EnqueuerOptions } from './enqueuer.ts';
import { type Host, learnBootOfRun, recordEvent } from './host.ts';
import { HostReader, type HostView } from './host-reader.ts';
import { Hosts } from './hosts.ts';
import { OperatorRequests } from './operator-requests.ts';
import { RunCompletionHandler } from './run-completion.ts';
import type { StalenessPolicy } from './staleness.ts';
import { Workers } from './workers.ts';

export interface SchedulerOptions extends Pick<Runtime, 'clock' | 'random' | 'events'> {
  /** The maximum number of concurrent runs. */
  readonly workers: number;
  /** The maximum number of queued hosts. */
  readonly queueLimit: number;
  readonly holdMs: number;
  readonly backoffMaxMs: number;
  readonly staleness: StalenessPolicy;
  /** Must be the same breaker that runs report helper results to. */
  readonly breaker: Breaker;
  readonly startRun: StartRun;
  /** The scheduler keeps no history of its own. A record must include each event as soon as `events` has received it. */
  readonly recordOf: RecordOf;
  readonly hasNewContent?: EnqueuerOptions['hasNewContent'];
  /** Called just before a host is released. */
  readonly onRelease?: (host: HostView, cause: ReleaseCause) => void;
  /** In a cluster, returns false while this member may start no run. */
  readonly hasLease?: () => boolean;
  /** In a cluster, returns false if another member is responsible for the node. */
  readonly isAssigned?: (identity: Identity) => boolean;
}

/** A snapshot of the scheduler's counts. */
export interface SchedulerStatus {
  readonly hosts: Readonly<Record<HostState, number>>;
  readonly queued: number;
  readonly oldestQueuedMs: number;
  readonly busyWorkers: number;
}

/** The result of handling an event from discovery. */
export type Verdict =
  | { readonly kind: 'ACCEPTED' }
  /** The event is about a boot that is not the node's current one. */
  | { readonly kind: 'OUTDATED' }
  /** The event was not applied, because it may come from another machine than the host's. */
  | { readonly kind: 'CONTESTED'; readonly incumbent: Pick<Host, 'node' | 'left'> };

export class Scheduler {
  readonly hostReader: HostReader;
  readonly requests: OperatorRequests;
  readonly #clock: Clock;
  readonly #hosts: Hosts;
  readonly #workers: Workers;
  readonly #enqueuer: Enqueuer;
  readonly #recordOf: RecordOf;
  readonly #activationFailures: ActivationFailuresOptions;
  readonly #hasLease: () => boolean;
  readonly #leaving = new Set<Identity>();
  #paused = false;
  #stopping = false;

  constructor(options: SchedulerOptions) {
    const { clock, staleness, holdMs, backoffMaxMs } = options;
    const hosts = new Hosts({
      ...options,
      onRelease: (host, cause) => options.onRelease?.(this.hostReader.view(host), cause),
    });
    this.hostReader = new HostReader({ hosts, staleness, clock });
    const policy = () => ({ holdMs, backoffMaxMs, intervalMs: staleness.intervalMs });
    const parts = { ...options, hosts, policy };
    const enqueuer = new Enqueuer({ ...parts, queued: () => this.#workers.fill() });
    const blockedReason = () => (this.#stopping ? 'STOPPING' : this.#paused ? 'PAUSED' : undefined);
    const mayAdmit = () => blockedReason() === undefined;
    this.requests = new OperatorRequests({ ...parts, blockedReason, queued: () => this.#workers.fill() });
    const completion = new RunCompletionHandler({ ...parts, enqueuer, mayAdmit });
    this.#hasLease = options.hasLease ?? (() => true);
    this.#clock = clock;
    this.#hosts = hosts;
    this.#enqueuer = enqueuer;
    this.#recordOf = options.recordOf;
    this.#activationFailures = { ...parts, enqueuer };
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

  get status(): SchedulerStatus {
    return {
      hosts: this.#hosts.counts,
      queued: this.#hosts.queued,
      oldestQueuedMs: this.#hosts.oldestQueuedMs,
      busyWorkers: this.#workers.busy,
    };
  }

  /**
   * Applies an event from a discovery service.
   *
   * @param deadBoot the incumbent's boot, if it has just failed a liveness check
   */
  handle(event: HostEvent, deadBoot?: BootId): Verdict {
    const verdict = this.#apply(event, deadBoot);
    this.#workers.fill();
    return verdict;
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

  /** Ends the backoff of the hosts whose run may now have another result. */
  profilesChanged(): void {
    for (const host of [...this.#hosts.from('')].filter(({ state }) => state.kind === 'BACKING_OFF')) {
      const record = this.#recordOf(host.identity);
      const cause = findCause(record && (record.reason || lastFinishedRun(record)?.cause));
      if (cause?.endsWithEdit) this.#enqueuer.endBackoff(host);
      else void this.#enqueuer.retryWithNewContent(host);
    }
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
    await this.#workers.stop(graceMs);
  }

  #apply(event: HostEvent, deadBoot?: BootId): Verdict {
    const { identity, bootId } = event.node;
    const host = this.#hosts.get(identity);
    if (host !== undefined) {
      learnBootOfRun(host);
      settleRun(host, event);
    }
    // A boot that was just upgraded counts as replaced, even if its successor has not been sighted yet.
    const isReplaced = isUpgradedBoot(this.#recordOf(identity), bootId, this.#clock.now());
    const category = classifyEvent(
      event.type,
      isReplaced ? 'REPLACED' : (host?.boots.relation(bootId) ?? 'NEW'),
    );
    if (category === 'NOTHING') return { kind: host === undefined && !isReplaced ? 'ACCEPTED' : 'OUTDATED' };
    if (host !== undefined && claimsIdentity(host, event) && host.node.bootId !== deadBoot)
      return { kind: 'CONTESTED', incumbent: host };
    if ('activationFailure' in event) handleActivationFailure(this.#activationFailures, event, host);
    const action = admission[host?.state.kind ?? 'UNKNOWN'][category];
    if (host !== undefined) this.#act(action, host, event);
    else if (action === 'ADMIT' && !this.#paused && !this.#stopping) this.#enqueuer.admit(event.node);
    return { kind: 'ACCEPTED' };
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

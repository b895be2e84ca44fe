// Starts the updates that operators request and the renewals that nodes need, and reads their results from the
// nodes' reports. The records hold all of its state, so the next owner of a node continues the work.

import { Semaphore } from '../../../shared/async/semaphore.ts';
import type { ActivationFailure } from '../../../shared/model/activation-failure.ts';
import { activationReason } from '../../../shared/model/activation-failure.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { ThrottledWarning } from '../../../shared/telemetry/throttled-warning.ts';
import { awaitsProof, yieldsToRenewals } from '../model/agent-upgrade.ts';
import type { Binding } from '../model/binding.ts';
import { ControlError, type ControlErrorReason, refuseIfRetired } from '../model/control-error.ts';
import type { UpdateRequest } from '../model/event.ts';
import { failedUpdateOf } from '../model/failed-update.ts';
import type { HostEvent, ProvisionedEvent, SightedNode } from '../model/node-event.ts';
import type { NodeRecord, RecordedUpdate } from '../model/node-record.ts';
import { installedRun, isOpen } from '../model/node-record.ts';
import type { CancelCause } from '../model/outcome.ts';
import type { RenewalSite } from '../model/renewal-cause.ts';
import { rolloutCaller } from '../model/rollout-caller.ts';
import { fellBack, upgradeReported } from '../state/records/apply-agent-upgrade.ts';
import { checkedIn } from '../state/records/apply-update-event.ts';
import type { NodeRecords } from '../state/records/node-records.ts';
import type { Acknowledger } from './acknowledger.ts';
import type { InstallationTracker } from './installations/tracker.ts';
import { attributeToOutage } from './outage.ts';
import { nextRenewal } from './renewals/next-renewal.ts';
import { RenewalPacer } from './renewals/renewal-pacer.ts';
import type { UpdateWorkerOptions } from './update-worker.ts';
import { UpdateWorker } from './update-worker.ts';

export interface UpdaterOptions extends Omit<UpdateWorkerOptions, 'recordOf' | 'slots'> {
  readonly records: Pick<NodeRecords, 'get' | 'update' | 'flushBriefly' | 'size'>;
  readonly bindingOf: (identity: Identity) => Binding | undefined;
  readonly tracker: Pick<InstallationTracker, 'follow' | 'checkedIn'>;
  readonly acknowledger: Pick<Acknowledger, 'add'>;
  readonly sightings: { upSince(event: ProvisionedEvent): number };
  readonly reconnectTimeoutMs: number;
  readonly renewalSite: () => RenewalSite;
  readonly lateFailures: {
    count(identity: Identity, failure: ActivationFailure, lastUpdate?: RecordedUpdate): Promise<void>;
  };
  /** Returns when the profiles last changed, in Unix milliseconds. */
  readonly profilesLoadedAt: () => number;
  /** The limit for updates, and separately for renewals. */
  readonly concurrency: number;
  readonly log: Pick<Logger, 'warn' | 'error'>;
}

/** Covers two check-ins at the default interval: one to learn the node's place, and one to hold its stream. */
export const defaultUpdateWaitMs = 15 * 60_000;

export class Updater {
  readonly #options: UpdaterOptions;
  readonly #workerOptions: UpdateWorkerOptions;
  readonly #workers = new Map<Identity, UpdateWorker>();
  /** Stopped workers stay here until their run has ended and its event is published. */
  readonly #leaving = new Map<Promise<void>, Identity>();
  readonly #done = new WeakMap<UpdateWorker, Promise<void>>();
  readonly #pacer = new RenewalPacer();
  readonly #limitWarning: ThrottledWarning;
  #isStopped = false;

  constructor(options: UpdaterOptions) {
    this.#options = options;
    this.#limitWarning = new ThrottledWarning(options.clock, (message) =>
      options.log.warn({ event: 'early_renewal_limited' }, message),
    );
    this.#workerOptions = {
      ...options,
      recordOf: options.records.get,
      slots: { update: new Semaphore(options.concurrency), renewal: new Semaphore(options.concurrency) },
    };
  }

  /**
   * Starts an update, or joins the open one if the request repeats it.
   *
   * @returns the update's run ID
   * @throws ControlError
   */
  async request(identity: Identity, request: UpdateRequest): Promise<RunId> {
    const { records, bindingOf, isPaused } = this.#options;
    const record = records.get(identity);
    const binding = bindingOf(identity);
    refuseIfRetired(identity, binding);
    const refuse = (reason: ControlErrorReason, why: string) =>
      new ControlError('NOT_NOW', reason, `cannot update ${identity}: ${why}`);
    if (record === undefined)
      throw new ControlError(
        'UNKNOWN_HOST',
        'HOST_NOT_FOUND',
        `cannot update ${identity}: the node has no record`,
      );
    if (isOpen(record.update)) {
      if (this.#isRepeat(request, record.update)) return record.update.runId;
      throw refuse('NODE_BUSY', 'an earlier update of the node has no result yet');
    }
    if (isPaused()) throw refuse('PAUSED', 'the provisioner is paused');
    if (record.state !== 'CONFIRMED')
      throw refuse('PROVISIONING', `the node is not confirmed; see "slipway why ${identity}"`);
    if (binding === undefined || record.checkIn === undefined) {
      const why = 'the node is not enrolled with a node key, or its agent does not check in';
      throw refuse('NOT_ENROLLED', `${why}; use "slipway reprovision ${identity}"`);
    }
    const runId = this.#start(identity, false, request);
    await records.flushBriefly();
    return runId;
  }

  /** Returns true if it has ended an operator's update before it could reach its node. */
  async cancel(identity: Identity, runId: string, by: string): Promise<boolean> {
    const { records, events } = this.#options;
    const record = records.get(identity);
    if (record?.update?.runId !== runId || record.update.state !== 'PENDING') return false;
    const { update, address } = record;
    // Only a confirmed node has an update, so its boot is known.
    const bootId = record.bootId as BootId;
    const isCancelled = this.#workers.get(identity)?.cancel(update.runId, by) ?? false;
    if (isCancelled && by !== rolloutCaller(update.rollout ?? ''))
      events.publish({ type: 'OPERATOR_COMMAND', action: 'CANCEL_UPDATE', identity, by, address, bootId });
    await records.flushBriefly();
    return isCancelled;
  }

  /** Handles an accepted event, after the record has followed it. */
  consider(event: HostEvent): void {
    const { records, bindingOf, owns, clock } = this.#options;
    const { identity, checkIn, nodeKey } = event.node;
    if (event.type !== 'PROVISIONED' || checkIn === undefined || !owns(identity)) return;
    const record = records.get(identity);
    if (nodeKey === undefined || bindingOf(identity)?.nodeKey !== nodeKey) return;
    if (record?.state !== 'CONFIRMED' || event.runId === undefined || record.confirmed?.runId !== event.runId)
      return;

    const now = clock.now();
    const at = event.isReplayed ? Math.min(event.at ?? now, now) : now;
    const { trustedCas, caStatement } = checkIn;
    const recorded = { at, trustedCas, caStatement, intervalMs: event.node.checkInIntervalMs };
    records.update(identity, (current) => checkedIn(current, recorded, now));
    const { updateFailure } = event;
    if (updateFailure?.cause === 'AGENT_FELL_BACK') this.#noteFallback(record, updateFailure);
    else this.#noteRollback(record, event);
    const runId = checkIn.updateRunId ?? event.runId;
    // A replayed report may be older than the record, so it can only move the record forwards.
    if (event.isReplayed && isBehind(record, runId)) return;
    records.update(identity, (current) => upgradeReported(current, checkIn, at));
    if (awaitsProof(records.get(identity), checkIn, now)) {
      this.#settle(identity, runId);
      return;
    }
    this.#checkedIn(event.node, runId, checkIn).catch((err: unknown) =>
      this.#logInternalError(identity, err),
    );
  }

  async #checkedIn(node: SightedNode, runId: RunId, checkIn: CheckIn): Promise<void> {
    const { tracker, acknowledger, records, owns } = this.#options;
    const isFollowed = await tracker.checkedIn(node, runId, checkIn);
    const record = records.get(node.identity);
    if (record === undefined || !owns(node.identity)) return;
    if (isFollowed) {
      this.#renew(record, checkIn);
      acknowledger.add(node);
    }
    // An open run without a worker, as after an internal error, would block every later one.
    this.resume(record);
    this.#settle(node.identity, record.updatedBy);
  }

  /** Continues a record's open runs, unless they have a worker. */
  resume({ identity, update, renewal }: NodeRecord): void {
    if (isOpen(update) || isOpen(renewal)) this.#ensureWorker(identity, true);
  }

  /** Cancels the runs that are before their point of no return. */
  pause(): void {
    for (const worker of this.#workers.values()) worker.run?.interrupt('PAUSED');
  }

  /** Stops working on the nodes that move to another member. */
  forget(matches: (identity: Identity) => boolean, cause: CancelCause = 'HANDOVER'): void {
    for (const [identity, worker] of this.#workers) {
      const done = this.#done.get(worker);
      if (!matches(identity) || done === undefined) continue;
      this.#workers.delete(identity);
      this.#leaving.set(done, identity);
      worker.stop(cause);
    }
  }

  /** The forgotten nodes whose run has not ended yet. */
  get leaving(): Iterable<Identity> {
    return this.#leaving.values();
  }

  /** Starts no more runs, and gives those past their point of no return `graceMs` to end. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopped = true;
    for (const worker of this.#workers.values()) worker.run?.shortenDeadlines(graceMs);
    this.forget(() => true, 'STOPPING');
    await Promise.all(this.#leaving.keys());
  }

  /** An open update may already hold its content, so after an edit it cannot stand for a new request. */
  #isRepeat(request: UpdateRequest, open: RecordedUpdate): boolean {
    if (request.rollout || open.rollout) return request.rollout === open.rollout;
    const options = ['force', 'revision', 'fingerprint', 'allowRemoval'] as const;
    if (options.some((name) => (request[name] || '') !== (open[name] || ''))) return false;
    return request.revision !== '' || this.#options.profilesLoadedAt() <= (open.requestedAt ?? 0);
  }

  #renew(record: NodeRecord, checkIn: CheckIn): void {
    const { records, isPaused, renewalSite, clock } = this.#options;
    const { identity, installation: node } = record;
    if (node === undefined) return;
    if (isOpen(record.update) && !yieldsToRenewals(record.update)) return;
    if (isOpen(record.renewal) || isPaused() || this.#isStopped) return;
    const renewal = nextRenewal({ record, node, checkIn, site: renewalSite(), now: clock.now() });
    if (renewal === undefined) return;
    const { credentials, cause, timing } = renewal;
    if (this.#pacer.admit(identity, renewal, records.size, clock.monotonic())) {
      const deadline = clock.now() + defaultUpdateWaitMs;
      this.#start(identity, true, { by: '', force: false, revision: '', deadline, credentials, cause });
    } else if (timing !== 'REGULAR' && timing !== 'ROTATION') {
      this.#limitWarning.record(
        () =>
          `the renewal of ${identity} (${cause}) waits for the limit on early renewals; if many nodes do, check their clocks and the provisioner's`,
      );
    }
  }

  #start(identity: Identity, renewal: boolean, request: UpdateRequest): RunId {
    const runId = newRunId();
    this.#options.events.publish({ type: 'UPDATE_STARTED', identity, runId, renewal, ...request });
    this.#workers.get(identity)?.watchDeadline();
    this.#ensureWorker(identity, false);
    return runId;
  }

  #ensureWorker(identity: Identity, isResumed: boolean): void {
    if (this.#workers.has(identity) || this.#isStopped) return;
    const worker = new UpdateWorker(identity, this.#workerOptions);
    const done: Promise<void> = worker
      .work(isResumed)
      .then(
        () => true,
        (err: unknown) => this.#logInternalError(identity, err),
      )
      .then((hasFinished) => {
        if (this.#leaving.delete(done)) return;
        this.#workers.delete(identity);
        // The check-in that ends one run can start the next while the worker is returning.
        const { update, renewal } = this.#options.records.get(identity) ?? {};
        if (hasFinished && (isOpen(update) || isOpen(renewal))) this.#ensureWorker(identity, false);
      });
    this.#workers.set(identity, worker);
    this.#done.set(worker, done);
  }

  #noteRollback(record: NodeRecord, event: ProvisionedEvent): void {
    const { identity, renewal } = record;
    const { updateFailure: failure } = event;
    const run = failure && failedUpdateOf(record, failure);
    if (failure === undefined || run === undefined) return;
    const reason = activationReason(failure.cause);
    const { sightings, reconnectTimeoutMs, events } = this.#options;
    const { runId, cause, message } = attributeToOutage(
      failure,
      run,
      sightings.upSince(event),
      reconnectTimeoutMs,
    );
    events.publish({
      type: 'UPDATE_FAILED',
      identity,
      runId,
      renewal: run === renewal,
      reason,
      cause,
      message,
    });
    this.#settle(identity, runId);
  }

  /** Fails the run of the node's configuration, even if that was confirmed long ago or was its provisioning. */
  #noteFallback(record: NodeRecord, failure: ActivationFailure): void {
    const { events, lateFailures, clock } = this.#options;
    const { identity } = record;
    const { runId, cause, message } = failure;
    if (fellBack(record, failure, clock.now()) !== undefined) {
      events.publish({
        type: 'UPDATE_FAILED',
        identity,
        runId,
        renewal: false,
        reason: 'ACTIVATION_FAILED',
        cause,
        message,
      });
      this.#settle(identity, runId);
    }
    void lateFailures.count(identity, failure, record.update);
  }

  #logInternalError(identity: Identity, err: unknown): void {
    this.#options.log.error(
      { event: 'update_internal_error', identity, err },
      'update failed: internal error',
    );
  }

  /** The node's report ends a run that still waits for a lost reply. */
  #settle(identity: Identity, runId: RunId | undefined): void {
    const worker = this.#workers.get(identity);
    if (worker?.run?.runId === runId) worker?.run?.settle();
    worker?.wake();
  }
}

function isBehind(record: NodeRecord, runId: RunId): boolean {
  const { update, renewal } = record;
  if ([update, renewal].some((each) => isOpen(each) && each.runId === runId)) return false;
  // A renewal during a download has a later ID than the update that follows it.
  if (update?.state === 'CONFIRMED' && renewal?.runId === runId && renewal.since < update.since) return true;
  return runId < (installedRun(record) ?? '');
}

// Works on the nodes of one batch: claims each node, sends its request, and follows its record to the result.

import type { Clock } from '../../../../shared/async/clock.js';
import { formatDuration } from '../../../../shared/config/durations.js';
import type { Obstacle } from '../../../../shared/grpc/obstacle.js';
import { isCallHome } from '../../../../shared/model/route.js';
import type { NodeRecord } from '../../model/node-record.js';
import { baselineOf, failed, operations, skipped } from './operations.js';
import {
  type Claim,
  isActive,
  type NodeResult,
  profilesChanged,
  type Rollout,
  type Stop,
} from './rollout.js';
import type { RolloutStore, StoredClaim } from './rollout-store.js';

export interface Refusal {
  /** Empty if the node's owner gave none. */
  readonly reason: string;
  readonly message: string;
}

/** The provisioner or its cluster, as a rollout uses it. */
export interface RolloutFleet {
  records(identities: readonly string[]): Promise<readonly NodeRecord[]>;
  /**
   * Sends the rollout's request to the node's owner. Returns the claim's receipt if it is accepted.
   *
   * @param ifBootId makes a restart, shutdown or reprovision apply only to this boot
   */
  send(rollout: Rollout, identity: string, ifBootId: string | undefined): Promise<string | Refusal>;
  /** Returns true if the update was still waiting for its node, and now never reaches it. */
  cancelUpdate(rollout: Rollout, identity: string, runId: string): Promise<boolean>;
  /** Returns why the provisioner cannot run nodes, if it cannot. */
  obstacle(): Promise<Obstacle | undefined>;
  /** Returns the revision of the profiles, which is empty if there are none. */
  revision(): string;
}

export interface BatchContext {
  readonly store: RolloutStore;
  readonly fleet: RolloutFleet;
  readonly clock: Clock;
}

/** A node without a result. Times are monotonic. */
export interface Task {
  readonly position: number;
  readonly identity: string;
  held?: StoredClaim | undefined;
  /** True if a request may have been executed. */
  wasSent: boolean;
  dueAt: number;
  deadline: number;
  /** Why the last attempt did not start the work. */
  refusal?: Refusal;
  /** Set when the batch is done with the node. Without a result, the node is untouched. */
  end?: { readonly result?: NodeResult; readonly stop?: Stop };
}

/** Stays below the provisioner's limit on concurrent calls that dial a node. */
const maxConcurrentRequests = 50;
/** Long enough for the effect of an unanswered request, or an update's own timeout, to reach the stored record. */
const settleMs = 5_000;
const claimRetryMs = 1_000;

/** Refusals that concern the provisioner and not the node. The transient ones are retried. */
const lastingReasons: readonly string[] = ['PAUSED', 'QUEUE_FULL'];
const transientReasons: readonly string[] = ['STOPPING', 'NO_OWNER', 'CALLS_LIMIT'];
/** The owner did not answer, so it may have executed the request. */
const unansweredReasons: readonly string[] = ['', 'OWNER_LOST'];

export class Batch {
  readonly #context: BatchContext;
  readonly #rollout: Rollout;
  #tasks: Task[];

  private constructor(context: BatchContext, rollout: Rollout, tasks: Task[]) {
    this.#context = context;
    this.#rollout = rollout;
    this.#tasks = tasks;
  }

  /** Loads the rollout's open nodes, with the claims of an earlier driver. Each node gets the whole wait. */
  static async load(context: BatchContext, rollout: Rollout): Promise<Batch> {
    const { store, clock } = context;
    const identities = await store.identities(rollout.id, rollout.open);
    const tasks: Task[] = [];
    for (const [index, position] of rollout.open.entries()) {
      const identity = identities[index] ?? '';
      const found = await store.claimOf(identity);
      const wasSent = found?.claim.rollout === rollout.id && found.claim.batch === rollout.batch;
      const dueAt = clock.monotonic() + (wasSent ? settleMs : 0);
      const deadline = dueAt + rollout.waitMs;
      tasks.push({ position, identity, held: wasSent ? found : undefined, wasSent, dueAt, deadline });
    }
    return new Batch(context, rollout, tasks);
  }

  /** The nodes whose request is to be sent now. */
  get due(): Task[] {
    const now = this.#context.clock.monotonic();
    const due = this.#tasks.filter((task) => !task.end && !isAccepted(task) && task.dueAt <= now);
    return due.sort((a, b) => a.dueAt - b.dueAt).slice(0, maxConcurrentRequests);
  }

  /** Removes and returns the tasks that have ended. */
  takeEnded(): Task[] {
    const ended = this.#tasks.filter(({ end }) => end);
    this.#tasks = this.#tasks.filter(({ end }) => !end);
    return ended;
  }

  /** Ends every task, and withdraws the updates that have not reached their nodes. */
  async abandon(): Promise<void> {
    const updates = this.#tasks.filter(({ end }) => !end && this.#rollout.operation === 'UPDATE');
    const cancel = async (task: Task) => {
      const runId = task.held?.claim.receipt;
      if (runId && (await this.#context.fleet.cancelUpdate(this.#rollout, task.identity, runId)))
        task.end = {};
    };
    for (let first = 0; first < updates.length; first += maxConcurrentRequests)
      await all(updates.slice(first, first + maxConcurrentRequests).map(cancel));
    const message = 'the request was sent, and the rollout stopped before it had a result';
    for (const task of this.#tasks)
      task.end ??= task.wasSent ? { result: { result: 'UNFINISHED', reason: '', message } } : {};
  }

  /** Ends the tasks whose record shows a result, and those that are late. */
  async poll(): Promise<void> {
    const operation = operations[this.#rollout.operation];
    const now = this.#context.clock.monotonic();
    const records = await this.#records(this.#tasks.filter(({ wasSent }) => wasSent));
    for (const task of this.#tasks) {
      const [record, claim] = [records.get(task.identity), task.held?.claim];
      const result = record && claim && operation.resultOf(claim, record);
      if (result?.reason === profilesChanged.reason) task.end = { stop: profilesChanged };
      else if (result) task.end = { result };
      else if (record && claim && !isAccepted(task) && operation.isUnderway?.(claim.before, record))
        await this.#accept(task, claim, '');
      else if (now >= task.deadline && (isAccepted(task) || task.refusal)) task.end = this.#late(task);
    }
  }

  /**
   * Claims the nodes that are due and sends their requests.
   *
   * @param fence rejects unless this process still drives the rollout
   */
  async send(fence: () => Promise<unknown>): Promise<void> {
    const { due } = this;
    if (due.length === 0) return;
    const unclaimed = due.filter(({ held }) => !held);
    const locks = await all(unclaimed.map((task) => this.#lockOf(task)));
    // The records are read after the locks, so that they include the work of the previous holders.
    const records = await this.#records(due);
    await all(locks.map((lock) => this.#claim(lock, records.get(lock.task.identity))));
    await fence();
    await all(
      due.map(async (task) => task.held && this.#request(task, task.held.claim, records.get(task.identity))),
    );
  }

  async #lockOf(task: Task): Promise<Lock> {
    const { store } = this.#context;
    const found = await store.claimOf(task.identity);
    if (found === undefined) return { task, found, isInUse: false };
    const { rollout, batch, position } = found.claim;
    if (rollout === this.#rollout.id && batch >= this.#rollout.batch) throw lostClaimError(task);
    const holder = await store.get(rollout);
    const isInUse = holder?.batch === batch && isActive(holder) && holder.open.includes(position);
    return { task, found, isInUse };
  }

  async #claim({ task, found, isInUse }: Lock, record: NodeRecord | undefined): Promise<void> {
    const { store, clock } = this.#context;
    const { id, operation, batch, waitMs } = this.#rollout;
    task.dueAt = clock.monotonic() + claimRetryMs;
    if (
      found &&
      (isInUse || (found.claim.rollout !== id && isInProgress(found.claim, record, clock.now())))
    ) {
      task.refusal = {
        reason: 'NODE_BUSY',
        message: `rollout ${found.claim.rollout} is working on the node`,
      };
    } else if (record === undefined || record.state === operations[operation].skippedState) {
      const state = record?.state.toLowerCase().replaceAll('_', ' ');
      task.end = { result: skipped('', state ? `the node is ${state}` : 'the node has no record any more') };
    } else {
      const claim = { rollout: id, operation, batch, position: task.position, before: baselineOf(record) };
      task.held = await store.claim(task.identity, { ...claim, deadline: clock.now() + waitMs }, found);
      if (task.held) task.deadline = clock.monotonic() + waitMs;
    }
  }

  async #request(task: Task, claim: Claim, record: NodeRecord | undefined): Promise<void> {
    const { fleet, clock } = this.#context;
    const operation = operations[claim.operation];
    // If an earlier request has ended the boot, the owner refuses this one, so the node never restarts twice.
    const ifBootId = (task.wasSent && claim.before.bootId) || undefined;
    const answer = await fleet.send(this.#rollout, task.identity, ifBootId);
    if (typeof answer === 'string') return this.#accept(task, claim, answer);
    const [current] = operation.isUnderway ? await fleet.records([task.identity]) : [];
    if (current && operation.isUnderway?.(claim.before, current)) return this.#accept(task, claim, '');
    const { reason, message } = answer;
    task.refusal = answer;
    task.dueAt = clock.monotonic() + settleMs;
    task.wasSent ||= unansweredReasons.includes(reason);
    const onlyChecksIn = record?.checkIn !== undefined && isCallHome(record.address);
    const awaitsCheckIn = reason === 'UNREACHABLE' && operation.awaitsCheckIn && onlyChecksIn;
    // A refusal can be the effect of an earlier request, so the record then decides. An update's refusals never are.
    const mayBeEffect =
      task.wasSent && !(claim.operation === 'UPDATE' && operation.skippedReasons.includes(reason));
    if (mayBeEffect || awaitsCheckIn || transientReasons.includes(reason)) return;
    if (lastingReasons.includes(reason)) task.end = { stop: answer };
    else
      task.end = { result: (operation.skippedReasons.includes(reason) ? skipped : failed)(reason, message) };
  }

  async #accept(task: Task, claim: Claim, receipt: string): Promise<void> {
    const { store, clock } = this.#context;
    const accepted = { ...claim, receipt };
    task.held = await store.claim(task.identity, accepted, task.held);
    if (task.held === undefined) throw lostClaimError(task);
    task.wasSent = true;
    if (claim.operation === 'UPDATE') task.deadline = clock.monotonic() + this.#rollout.waitMs + settleMs;
  }

  #late(task: Task): NonNullable<Task['end']> {
    const { operation, waitMs } = this.#rollout;
    const refusal = isAccepted(task) ? undefined : task.refusal;
    if (refusal && !task.wasSent) {
      if (transientReasons.includes(refusal.reason)) return { stop: refusal };
      return { result: failed(refusal.reason, refusal.message) };
    }
    // A node that was shut down is indistinguishable from an unreachable one.
    if (refusal && operation === 'SHUTDOWN') return { result: { result: 'UNFINISHED', ...refusal } };
    const message = `the node did not finish within ${formatDuration(waitMs)} (--wait)`;
    return { result: failed('TIMEOUT', refusal ? `${message}: ${refusal.message}` : message) };
  }

  async #records(tasks: readonly Task[]): Promise<Map<string, NodeRecord>> {
    const identities = tasks.map(({ identity }) => identity);
    const records = identities.length === 0 ? [] : await this.#context.fleet.records(identities);
    return new Map(records.map((record) => [record.identity, record]));
  }
}

interface Lock {
  readonly task: Task;
  readonly found: StoredClaim | undefined;
  /** True if the node is in the current batch of the claim's rollout. */
  readonly isInUse: boolean;
}

function isAccepted({ held }: Task): boolean {
  return held?.claim.receipt !== undefined;
}

/** A stopped rollout keeps its claim on an unfinished node until the node has a result or its wait has ended. */
function isInProgress(claim: Claim, record: NodeRecord | undefined, now: number): boolean {
  return record !== undefined && now < claim.deadline && !operations[claim.operation].resultOf(claim, record);
}

function lostClaimError({ identity }: Task): Error {
  return new Error(`another process has changed the claim on ${identity}`);
}

/** Like Promise.all, but rejects only when all have settled, so that a retry overlaps no request. */
async function all<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}

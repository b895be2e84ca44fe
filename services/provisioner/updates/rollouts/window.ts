// Works on a rollout's open nodes: claims each node, sends its request, and follows its record to the result.
//
// A task is UNSENT until a request may have had an effect, and ACCEPTED once the node's owner has taken it. For
// example, if the owner crashes during a restart request, the task is UNANSWERED. The repeated request names the node's
// boot, so the node cannot restart twice. If the rollout stops after the point at which a request can be withdrawn, the
// task is IRREVOCABLE.

import { formatDuration } from '../../../../shared/config/durations.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { downloadSilenceMs, isProving } from '../../model/agent-upgrade.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { Refusal, RolloutContext } from './context.ts';
import { classifyRefusal, type Ending, endingOf, withServiceFinding } from './endings.ts';
import { baselineOf, downloadReportedAt, failed, frozenResult, operations, skipped } from './operations.ts';
import { checkProfiles } from './planned.ts';
import { whyAwaited, whyLeftAlone } from './restored-nodes.ts';
import { type Claim, holdsClaim, type NodeResult, profilesChanged, type Rollout } from './rollout.ts';
import type { StoredClaim } from './rollout-store.ts';
import { readNodes } from './selected-nodes.ts';
import type { Occupant } from './slots.ts';
import type { PlacedNode } from './transitions.ts';

type TaskState =
  /** No request has had an effect. */
  | 'UNSENT'
  /** A request may have been executed, so only the record or an accepted repeat can decide. */
  | 'UNANSWERED'
  | 'ACCEPTED'
  /** The rollout is stopping, and the request can no longer be withdrawn. */
  | 'IRREVOCABLE';

/** An open node. Times are monotonic. */
export interface Task extends PlacedNode {
  readonly fingerprint: string;
  state: TaskState;
  held?: StoredClaim | undefined;
  dueAt: number;
  deadline: number;
  /** Until when the node's owner may keep an update pending. */
  ownerDeadline: number;
  isOwnerChecked?: boolean;
  /** Why the last attempt did not start the work. */
  refusal?: Refusal | undefined;
  /** The time of the node's last known report of a download, by its owner's clock. */
  downloadAt?: number;
  /** The version of the node's new agent, while the update only waits for it to stay up. */
  provingVersion?: string | undefined;
}

interface Lock {
  readonly task: Task;
  readonly found: StoredClaim | undefined;
  /** True if the node is open in the claim's rollout. */
  readonly isInUse: boolean;
}

// Stays below the provisioner's limit on concurrent calls that dial a node.
/** The concurrent requests of one rollout. @limit rollouts Further requests wait. */
const maxConcurrentRequests = 50;
/** Long enough for the effect of an unanswered request, or an update's own timeout, to reach the stored record. */
const recordLagMs = 5_000;
const claimRetryMs = 1_000;
/** Outlasts the longest lease. If a member dies, only the node's next owner can end its pending update. */
const maxTakeoverMs = 6 * 60_000;

const untouched: Ending = { kind: 'UNTOUCHED' };
const uncertain = endingOf(
  failed(
    'PLAN_CHANGED',
    "the profiles have changed, and the node's content is not known to be what was planned",
  ),
);
const unfinished: Ending = {
  kind: 'RESULT',
  result: {
    result: 'UNFINISHED',
    reason: '',
    message: 'the request was sent, and the rollout stopped before it had a result',
  },
};

export class Window {
  readonly #context: RolloutContext;
  #rollout: Rollout;
  /** By position. */
  readonly #tasks = new Map<number, Task>();
  readonly #ended: (readonly [Task, Ending])[] = [];
  readonly #provenVersions = new Set<string>();

  constructor(context: RolloutContext, rollout: Rollout) {
    this.#context = context;
    this.#rollout = rollout;
  }

  /** The nodes whose request is to be sent now. */
  get due(): Task[] {
    const now = this.#context.clock.monotonic();
    const due = this.#inState('UNSENT', 'UNANSWERED').filter(({ dueAt }) => dueAt <= now);
    return due.sort((a, b) => a.dueAt - b.dueAt).slice(0, maxConcurrentRequests);
  }

  /** The open nodes on which no request has had an effect. */
  get unsent(): Task[] {
    return this.#inState('UNSENT');
  }

  /** The other open nodes. A node whose new agent has stayed up on another node needs no slot. */
  get begun(): Occupant[] {
    return this.#inState('UNANSWERED', 'ACCEPTED', 'IRREVOCABLE').map(
      ({ identity, profile, provingVersion }) => ({
        identity,
        profile,
        needsNoSlot: provingVersion !== undefined && this.#provenVersions.has(provingVersion),
      }),
    );
  }

  /**
   * Adds the open nodes that it lacks, with the claims of an earlier driver. Each node gets the whole wait.
   *
   * @param opened the nodes that this driver has just opened, which keep the profile under which they got their slot
   */
  async load(rollout: Rollout, opened: readonly PlacedNode[] = []): Promise<void> {
    const { store, clock } = this.#context;
    this.#rollout = rollout;
    const positions = rollout.open.filter((position) => !this.#tasks.has(position));
    const known = new Map(opened.map((node) => [node.position, node]));
    const unknown = positions.filter((position) => !known.has(position));
    for (const node of await readNodes(this.#context, rollout, unknown)) known.set(node.position, node);
    const fingerprints = await store.fingerprints(rollout, positions);
    for (const [index, position] of positions.entries()) {
      const { identity = '', profile = '' } = known.get(position) ?? {};
      const fingerprint = fingerprints[index] ?? '';
      const found = await store.claimOf(identity);
      const held =
        found?.claim.rollout === rollout.id && found.claim.batch === rollout.batch ? found : undefined;
      const dueAt = clock.monotonic() + (held ? recordLagMs : 0);
      const deadline = dueAt + rollout.waitMs;
      this.#tasks.set(position, {
        position,
        identity,
        profile,
        fingerprint,
        held,
        state: stateOf(held),
        dueAt,
        deadline,
        ownerDeadline: deadline,
      });
    }
  }

  /** Removes and returns the tasks that have ended. */
  takeEnded(): (readonly [Task, Ending])[] {
    return this.#ended.splice(0);
  }

  /** Makes an unsent node untouched again. */
  putBack(task: Task): void {
    this.#end(task, untouched);
  }

  /** Gives each node the whole wait again. Call it while the site itself holds up the work. */
  postpone(): void {
    const deadline = this.#context.clock.monotonic() + this.#rollout.waitMs + recordLagMs;
    for (const task of this.#tasks.values()) task.deadline = deadline;
  }

  /** Ends the tasks whose nodes have not begun to change. */
  async withdraw(): Promise<void> {
    const now = this.#context.clock.monotonic();
    for (const task of this.#inState('UNSENT')) this.#end(task, untouched);
    for (const task of this.#inState('UNANSWERED')) if (task.dueAt <= now) this.#end(task, unfinished);
    const accepted = this.#inState('ACCEPTED');
    while (accepted.length > 0)
      await all(accepted.splice(0, maxConcurrentRequests).map((task) => this.#cancel(task)));
  }

  /** Ends every task. */
  async abandon(): Promise<void> {
    await this.withdraw();
    // An update can have ended by itself, because it found its rollout stopped.
    await this.poll();
    for (const task of this.#tasks.values()) this.#end(task, unfinished);
  }

  /** Ends the tasks whose record shows a result, and those that are late. */
  async poll(): Promise<void> {
    const { operation, waitMs } = this.#rollout;
    const now = this.#context.clock.monotonic();
    const sent = this.#inState('UNANSWERED', 'ACCEPTED', 'IRREVOCABLE');
    const records = await this.#records(sent);
    for (const task of this.#tasks.values()) {
      const [record, claim] = [records.get(task.identity), task.held?.claim];
      const result = record && claim && operations[operation].resultOf(claim, record);
      const receipt = record && claim && operations[operation].receiptIn?.(claim, record);
      this.#followUpgrade(task, record, result);
      // The wait for an update's result starts when it is sent, so that a delay at the site is not the node's failure.
      if (receipt && record?.update?.state === 'PENDING') {
        if (task.state !== 'UNANSWERED' && now >= task.ownerDeadline) await this.#allowForTakeover(task);
        task.deadline = Math.max(task.deadline, Math.min(now, task.ownerDeadline) + waitMs + recordLagMs);
      }
      if (result) this.#conclude(task, this.#endingOf(result), record);
      else if (claim && task.state === 'UNANSWERED' && receipt !== undefined)
        await this.#accept(task, claim, receipt);
      else if (now >= task.deadline && task.provingVersion === undefined) this.#expire(task);
    }
  }

  /**
   * Claims the nodes that are due and sends their requests.
   *
   * @param fence reads the rollout, and rejects unless this process still drives it. It may put back unsent nodes.
   */
  async send(fence: () => Promise<Rollout>): Promise<void> {
    const { due } = this;
    if (due.length === 0) return;
    const locks = await all(due.filter(({ held }) => !held).map((task) => this.#lockOf(task)));
    const records = await this.#records(due.filter(({ held }) => held));
    // The records are read after the locks, so that they include the work of the previous holders.
    const names = locks.map(({ task }) => task.identity);
    const stored = names.length === 0 ? [] : await this.#context.storedRecords(names);
    if ('reason' in stored) {
      // Without current records, a node could be skipped wrongly, or its earlier work could pass for the result.
      const dueAt = this.#context.clock.monotonic() + claimRetryMs;
      for (const { task } of locks) Object.assign(task, { refusal: stored, dueAt });
    } else {
      for (const record of stored) records.set(record.identity, record);
      await all(locks.map((lock) => this.#claim(lock, records.get(lock.task.identity))));
    }
    if ((await fence()).stop) return;
    const remaining = due.filter(({ position }) => this.#tasks.has(position));
    await all(
      remaining.map(
        async (task) => task.held && this.#request(task, task.held.claim, records.get(task.identity)),
      ),
    );
  }

  #endingOf(result: NodeResult): Ending {
    return this.#rollout.operation === 'UPDATE' ? endingOf(result) : { kind: 'RESULT', result };
  }

  /** Each report of a download starts the node's wait again. */
  #followUpgrade(task: Task, record: NodeRecord | undefined, result: NodeResult | undefined): void {
    const { clock } = this.#context;
    if (task.provingVersion !== undefined && result?.result === 'SUCCEEDED')
      this.#provenVersions.add(task.provingVersion);
    task.provingVersion = isProving(record?.update, clock.now()) ? record?.version : undefined;
    const downloadAt = record === undefined ? undefined : downloadReportedAt(record);
    if (downloadAt === undefined || downloadAt === task.downloadAt) return;
    task.downloadAt = downloadAt;
    task.ownerDeadline = clock.monotonic() + downloadSilenceMs + this.#rollout.waitMs;
    task.deadline = Math.max(task.deadline, task.ownerDeadline + recordLagMs);
  }

  async #lockOf(task: Task): Promise<Lock> {
    const { store } = this.#context;
    const found = await store.claimOf(task.identity);
    if (found === undefined) return { task, found, isInUse: false };
    const { rollout, batch } = found.claim;
    if (rollout === this.#rollout.id && batch >= this.#rollout.batch) throw lostClaimError(task);
    return { task, found, isInUse: holdsClaim(await store.get(rollout), found.claim) };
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
      const result = skipped('', state ? `the node is ${state}` : 'the node has no record any more');
      this.#end(task, { kind: 'RESULT', result });
    } else {
      const claim = { rollout: id, operation, batch, position: task.position, before: baselineOf(record) };
      task.held = await store.claim(task.identity, { ...claim, deadline: clock.now() + waitMs }, found);
      if (task.held) task.deadline = clock.monotonic() + waitMs;
    }
  }

  async #request(task: Task, claim: Claim, record: NodeRecord | undefined): Promise<void> {
    const [context, rollout] = [this.#context, this.#rollout];
    const { identity, fingerprint, state } = task;
    const checked = context.revision();
    const content = await checkProfiles(context, rollout, fingerprint, record);
    if (content === 'FROZEN') return this.#conclude(task, { kind: 'RESULT', result: frozenResult }, record);
    const leftAlone = state === 'UNSENT' ? await whyLeftAlone(context, rollout, record) : undefined;
    if (leftAlone) return this.#end(task, endingOf(failed(leftAlone.reason, leftAlone.message)));
    const awaited = state === 'UNSENT' ? whyAwaited(context, rollout, record) : undefined;
    if (awaited) return this.#refused(task, awaited, record);
    if (content === 'UNCERTAIN') return this.#end(task, uncertain);
    if (content === 'EDITED') return this.#end(task, { kind: 'UNTOUCHED', stop: profilesChanged });
    const revision = content === 'UNCHECKED' ? rollout.revision : checked;
    // If an earlier request has ended the boot, the owner refuses this one, so the node never restarts twice.
    const ifBootId = (state === 'UNANSWERED' && claim.before.bootId) || undefined;
    const answer = await context.fleet.send(rollout, { identity, ifBootId, fingerprint, revision });
    // The owner answers with an earlier update of this rollout if that is still open.
    if (answer === claim.before.updateRunId)
      return this.#refused(task, { reason: 'NODE_BUSY', message: 'the node has an earlier update' }, record);
    if (typeof answer === 'string') return this.#accept(task, claim, answer);
    const { receiptIn } = operations[claim.operation];
    const [current] = receiptIn ? await context.records([identity]) : [];
    const receipt = current && receiptIn?.(claim, current);
    return receipt === undefined ? this.#refused(task, answer, record) : this.#accept(task, claim, receipt);
  }

  #refused(task: Task, refusal: Refusal, record: NodeRecord | undefined): void {
    const { operation } = this.#rollout;
    const meaning = classifyRefusal(refusal, operation, record);
    task.refusal = refusal;
    task.dueAt = this.#context.clock.monotonic() + (meaning === 'BUSY' ? claimRetryMs : recordLagMs);
    if (meaning === 'UNANSWERED') task.state = 'UNANSWERED';
    if (typeof meaning === 'string') return;
    // A refusal can be the effect of an earlier request, so the record then decides. An update's refusals never are.
    if (task.state === 'UNSENT' || operation === 'UPDATE') this.#conclude(task, meaning, record);
  }

  async #accept(task: Task, claim: Claim, receipt: string): Promise<void> {
    const { store, clock } = this.#context;
    task.held = await store.claim(task.identity, { ...claim, receipt }, task.held);
    if (task.held === undefined) throw lostClaimError(task);
    task.state = 'ACCEPTED';
    task.refusal = undefined;
    task.ownerDeadline = clock.monotonic() + this.#rollout.waitMs;
    task.isOwnerChecked = false;
    if (claim.operation === 'UPDATE') task.deadline = task.ownerDeadline + recordLagMs;
  }

  async #cancel(task: Task): Promise<void> {
    const { fleet, log } = this.#context;
    const { identity, held } = task;
    const runId = this.#rollout.operation === 'UPDATE' && held?.claim.receipt;
    task.state = 'IRREVOCABLE';
    try {
      if (runId && (await fleet.cancelUpdate(this.#rollout, identity, runId))) this.#end(task, untouched);
    } catch (error) {
      const fields = {
        event: 'update_not_cancelled',
        rollout: this.#rollout.id,
        identity,
        error: messageOf(error),
      };
      log.warn(fields, 'cannot cancel an update; its owner checks the rollout before it configures the node');
    }
  }

  /** Extends the deadline of an overdue pending update once, if the node's owner does not answer. */
  async #allowForTakeover(task: Task): Promise<void> {
    if (task.isOwnerChecked) return;
    task.isOwnerChecked = true;
    if ('reason' in (await this.#context.storedRecords([task.identity]))) task.ownerDeadline += maxTakeoverMs;
  }

  #expire(task: Task): void {
    const { operation, waitMs } = this.#rollout;
    const { state, refusal } = task;
    const late = `the node did not finish within ${formatDuration(waitMs)} (--wait)`;
    const fail = (reason: string, message: string) =>
      this.#end(task, { kind: 'RESULT', result: failed(reason, message) });
    if (state === 'ACCEPTED' || state === 'IRREVOCABLE') fail('TIMEOUT', late);
    else if (refusal === undefined) return;
    else if (state === 'UNSENT' && refusal.reason === 'NODE_BUSY') fail(refusal.reason, refusal.message);
    else if (state === 'UNSENT') this.#end(task, { kind: 'UNTOUCHED', stop: refusal });
    // A node that was shut down is indistinguishable from an unreachable one.
    else if (operation === 'SHUTDOWN')
      this.#end(task, { kind: 'RESULT', result: { result: 'UNFINISHED', ...refusal } });
    else fail('TIMEOUT', `${late}: ${refusal.message}`);
  }

  /** Ends the task of a node that has been claimed, and that may have succeeded or been skipped. */
  #conclude(task: Task, ending: Ending, record: NodeRecord | undefined): void {
    this.#end(task, withServiceFinding(ending, this.#rollout.operation, record));
  }

  #end(task: Task, ending: Ending): void {
    this.#tasks.delete(task.position);
    this.#ended.push([task, ending]);
  }

  #inState(...states: TaskState[]): Task[] {
    return [...this.#tasks.values()].filter(({ state }) => states.includes(state));
  }

  async #records(tasks: readonly Task[]): Promise<Map<string, NodeRecord>> {
    const records =
      tasks.length === 0 ? [] : await this.#context.records(tasks.map(({ identity }) => identity));
    return new Map(records.map((record) => [record.identity, record]));
  }
}

function stateOf(held: StoredClaim | undefined): TaskState {
  if (held === undefined) return 'UNSENT';
  return held.claim.receipt === undefined ? 'UNANSWERED' : 'ACCEPTED';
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

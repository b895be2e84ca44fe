// Drives one change from its publication to its result. Every step can be repeated by the member that takes over.
//
// A change is stored as PUBLISHING before its revision becomes current. It is SELECTING while its nodes are planned and
// its rollout is started, ROLLING until that rollout has ended and no machine is awaited, and then ENDED. For example, a
// member crashes between storing a change and publishing it. The next driver finds the change in PUBLISHING, ensures that
// the publication can no longer arrive, and deletes the change.

import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { v7 } from 'uuid';
import { sleep } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { shortChange } from '../../../../shared/model/change-id.ts';
import { ControlError } from '../../model/control-error.ts';
import { isRestoredSince } from '../../model/restored.ts';
import { SelectionError } from '../../monitoring/selection/selector.ts';
import { isActive, type Rollout } from '../rollouts/rollout.ts';
import { draining, failureStop } from '../rollouts/transitions.ts';
import { decideUndo, whyNotFailed } from './automatic-undo.ts';
import { AwaitedCheckIns } from './awaited-check-ins.ts';
import type { Change, Machines } from './change.ts';
import { hasPublished, ownResult, publishedBy, readChanges } from './change-history.ts';
import type { ChangeContext } from './context.ts';
import { withdrawalTo } from './publications.ts';
import type { RemainingNodes } from './remaining-nodes.ts';
import { selectNodes } from './select-nodes.ts';
import { BreakageError, type ChangeRequest } from './start-change.ts';
import type { UndoFinder } from './undo.ts';
import { failureText, machineStop, WaitingMachines } from './waiting-machines.ts';

export interface DriverContext extends ChangeContext {
  readonly finder: UndoFinder;
  readonly remaining: RemainingNodes;
  /** Starts and drives another change. */
  start(request: ChangeRequest, signal: AbortSignal): Promise<void>;
}

const pollIntervalMs = 500;
/** A repeated step can load revisions and plan the fleet. */
const retryDelayMs = 3_000;
/** An undo waits this long for members that do not answer or differ. It covers the lease of one that was killed. */
const maxUndoDelayMs = 10 * 60_000;

const transientReasons: readonly string[] = ['MEMBERS_LATE', 'ROLLOUTS_LIMIT'];

/** Another process drives the change, or has ended it. */
class FencedError extends Error {}

export class ChangeDriver {
  readonly #context: DriverContext;
  readonly #id: string;
  #isAnnounced = false;
  #machines: WaitingMachines | undefined;
  /** Set if a selection had nodes to wait for. The nodes are selected again afterwards. */
  #checkIns: AwaitedCheckIns | undefined;
  /** Monotonic milliseconds. */
  #refusedAt: number | undefined;

  constructor(context: DriverContext, id: string) {
    this.#context = context;
    this.#id = id;
  }

  /** Resolves when the change has ended or has another driver, or when the process stops. Never rejects. */
  async run(): Promise<void> {
    const { rolloutSite, signal, log } = this.#context;
    let isFailing = false;
    while (!signal.aborted) {
      try {
        const hasAdvanced = await this.#step(await this.#readAsDriver());
        isFailing = false;
        if (hasAdvanced) continue;
      } catch (error) {
        if (error instanceof FencedError) return;
        const fields = { event: 'change_delayed', change: this.#id, error: messageOf(error) };
        if (!isFailing && !signal.aborted) log.warn(fields, 'a change cannot continue now, and will retry');
        isFailing = true;
      }
      await sleep(rolloutSite.clock, isFailing ? retryDelayMs : pollIntervalMs, signal).catch(() => {});
    }
  }

  /** Returns false if the change must wait. */
  async #step(change: Change): Promise<boolean> {
    const { rolloutSite } = this.#context;
    if (change.phase === 'PUBLISHING' && !(await this.#settlePublication(change))) return true;
    const rollout = change.rollout === undefined ? undefined : await rolloutSite.store.get(change.rollout);
    if (isRestoredSince(change.storeId, rolloutSite.storeId())) {
      const stop = { reason: 'RESTORED', message: 'no rollout was started, because the store was restored' };
      await this.#end(rollout ? {} : { stop, rollout: undefined });
      return true;
    }
    switch (change.phase) {
      case 'PUBLISHING':
        await this.#announce(change);
        await this.#save((it) => ({ ...it, phase: 'SELECTING' }));
        return true;
      case 'SELECTING':
        if (await this.#checkIns?.isWaiting(change)) return false;
        await (rollout === undefined ? this.#startRollout(change) : this.#beginRolling(rollout));
        return true;
      default: {
        const current = await this.#followMachines(change, rollout);
        if (current.machines?.awaited || (rollout && isActive(rollout))) return false;
        await this.#finish(current, rollout);
        return true;
      }
    }
  }

  async #beginRolling(rollout: Rollout): Promise<void> {
    const { isStopped, by } = await this.#readAsDriver();
    // A request to stop that comes after this check finds the rollout itself.
    if (isStopped) await this.#context.rollouts.stop(rollout.id, by);
    await this.#save((it) => ({ ...it, phase: 'ROLLING' }));
  }

  /** Stores the results of the waiting machines, and stops the rollout if their failures reach the limit. */
  async #followMachines(change: Change, rollout: Rollout | undefined): Promise<Change> {
    const { store, rolloutSite } = this.#context;
    const stored = change.machines;
    if (!stored?.awaited) return change;
    this.#machines ??= new WaitingMachines(rolloutSite, await store.machinesOf(change), stored);
    let machines = await this.#machines.poll(change, rollout !== undefined && isActive(rollout));
    const { failed, configured, awaited, unfinished } = machines;
    const stop = machineStop(change, machines, rollout);
    if (stop !== undefined && rollout !== undefined)
      await rolloutSite.store.change(rollout.id, (it) => (isActive(it) ? draining(it, stop) : it));
    // An undo must not wait for the remaining machines.
    const hasStopped = rollout !== undefined && !isActive(rollout) && (rollout.stop ?? failureStop(rollout));
    if (stop !== undefined || change.isStopped || hasStopped) {
      // A rollout that can be resumed shows by itself that the change is incomplete.
      const counter = rollout === undefined || rollout.state === 'FINISHED' ? 'unfinished' : 'skipped';
      machines = {
        ...machines,
        awaited: 0,
        [counter]: machines[counter] + awaited,
        isOverLimit: stop !== undefined,
      };
    }
    if (isDeepStrictEqual(machines, stored)) return change;
    const total = awaited + configured + failed + unfinished + machines.skipped;
    return await this.#save((it) => ({ ...it, machines: total > 0 ? machines : undefined }));
  }

  /** Returns true if the change has published. Otherwise it ensures that it never will, and deletes it. */
  async #settlePublication(change: Change): Promise<boolean> {
    const { revisions, store } = this.#context;
    const history = await revisions.history();
    if (hasPublished(change, history)) return true;
    // The write of a member that has stalled can still arrive. A new version of the history makes it fail.
    const mayArrive = change.publication !== 'NONE' && history.version === change.base;
    if (mayArrive) await revisions.confirm(history, history.logId);
    else await store.delete(change);
    return false;
  }

  async #finish(change: Change, rollout: Rollout | undefined): Promise<void> {
    const { machines } = change;
    const failed = rollout === undefined ? [] : await this.#context.results.failedIn([rollout]);
    const result = failed.length > 0 ? 'FAILED' : ownResult(change, rollout);
    // Without a rollout, the command exits with 1 only if `stop` is set.
    const stop =
      rollout === undefined && machines?.failed
        ? { reason: 'FIRST_CONFIGURATION_FAILED', message: failureText(machines) }
        : undefined;
    if (!change.options.undoOnFailure) return await this.#end({ result, stop });
    const why = whyNotFailed(change, rollout);
    const hasFailures = Boolean(rollout?.counts.FAILED || machines?.failed);
    if (why === undefined) await this.#end({ result, stop, undoDeclined: await this.#undo(change) });
    else await this.#end({ result, stop, undoDeclined: hasFailures ? why : undefined });
  }

  async #announce({ id, by, revision, previousRevision, commit, undo }: Change): Promise<void> {
    const { events } = this.#context.rolloutSite;
    if (!this.#isAnnounced) {
      events.publish({ type: 'PROFILES_PUBLISHED', by, revision, previousRevision, commit, change: id });
      if (undo !== undefined)
        events.publish({
          type: 'CHANGE_UNDONE',
          by,
          change: undo.of,
          undo: id,
          revision,
          automatic: undo.isAutomatic,
        });
    }
    this.#isAnnounced = true;
    await this.#context.flushEvents();
  }

  async #startRollout(change: Change): Promise<void> {
    const { store, rolloutSite } = this.#context;
    try {
      refuseIfStopped(change);
      await this.#markWithdrawn(change);
      const { request, notSeen, ...summary } = await selectNodes(this.#context, change);
      if (notSeen.length > 0 && this.#checkIns === undefined) {
        this.#checkIns = new AwaitedCheckIns(rolloutSite, notSeen);
        if (await rolloutSite.isStoreRestored()) return;
      }
      const rollout = request && v7();
      const machines = awaitedMachines((await store.machinesOf(change)).size, rolloutSite.clock.now());
      const phase = request === undefined ? 'ROLLING' : 'SELECTING';
      const saved = await this.#save((it) => ({ ...it, ...summary, rollout, machines, phase }));
      if (request === undefined || rollout === undefined) return;
      refuseIfStopped(saved);
      await this.#context.rollouts.start({ ...request, id: rollout, change: change.id }, change.by);
    } catch (error) {
      if (!isFinal(error)) throw error;
      // Nodes would keep the withdrawn content, and nobody may be there to apply again.
      if (change.undo !== undefined && transientReasons.includes(error.reason) && this.#mayWait())
        throw error;
      const stop = { reason: error.reason, message: `no rollout was started: ${error.message}` };
      await this.#end({ stop, rollout: undefined });
    }
  }

  /** Marks the rollouts of the changes that an undo withdraws. They then need no follow-up, and hold back no earlier update. */
  async #markWithdrawn({ undo }: Change): Promise<void> {
    if (undo === undefined) return;
    const { revisions, rolloutSite } = this.#context;
    const history = await revisions.history();
    for (const rollout of await rolloutSite.store.list())
      if (rollout.operation === 'UPDATE' && undo.withdraws.includes(publishedBy(history, rollout) ?? ''))
        await rolloutSite.store.change(rollout.id, (it) => ({ ...it, isWithdrawn: true }));
  }

  /** Returns why the change is not undone, if it is not. */
  async #undo(change: Change): Promise<string | undefined> {
    const { finder, publisher, revisions, signal } = this.#context;
    const history = await readChanges(this.#context);
    if (history.changes.some(({ undo }) => undo?.withdraws.includes(change.id))) return undefined;
    const decision = await decideUndo(this.#context, finder, history, change);
    if ('declined' in decision) return decision.declined;
    const { target } = decision;
    try {
      const { id } = await publisher.propose(await revisions.read(target), signal);
      if ((await this.#readAsDriver()).isStopped) return undefined;
      const request: ChangeRequest = {
        id: randomUUID(),
        by: change.by,
        commit: target.commit,
        undo: { of: change.id, withdraws: [change.id], isAutomatic: true },
        candidate: publisher.candidate(id),
        base: history.version,
        isUndo: true,
        allowBreaking: false,
        scope: { filter: {}, from: '', withdrawn: withdrawalTo(history, target).revisions },
        options: { ...change.options, force: false, undoOnFailure: false },
      };
      await this.#context.start(request, signal);
      return undefined;
    } catch (error) {
      if (error instanceof BreakageError) return `the replaced revision would break ${error.nodes}`;
      if (!(error instanceof ControlError) || this.#mayWait()) throw error;
      return error.message;
    }
  }

  /** Returns true until an undo has been refused for too long. */
  #mayWait(): boolean {
    const now = this.#context.rolloutSite.clock.monotonic();
    this.#refusedAt ??= now;
    return now - this.#refusedAt < maxUndoDelayMs;
  }

  async #end(fields: Partial<Change>): Promise<void> {
    const { store, log } = this.#context;
    const { id, result, stop, undoDeclined } = await this.#save((it) => ({
      ...it,
      machines: it.machines && { ...it.machines, awaited: 0 },
      ...fields,
      phase: 'ENDED',
    }));
    const ended = { event: 'change_ended', change: id, result, reason: stop?.reason };
    const name = `change ${shortChange(id)}`;
    if (undoDeclined !== undefined)
      log.warn(ended, `${name} has failed, and was not undone: ${undoDeclined}`);
    else if (stop !== undefined) log.warn(ended, `${name} has ended: ${stop.message}`);
    else log.info(ended, `${name} has ended`);
    await store.deleteNames({ id });
  }

  /** @throws FencedError unless this process still drives the change */
  #readAsDriver(): Promise<Change> {
    return this.#save((current) => current);
  }

  /** Edits the change if this process still drives it. */
  async #save(edit: (current: Change) => Change): Promise<Change> {
    const { store, membership, signal } = this.#context;
    const change = await store.update(this.#id, (current) => {
      if (current.driver !== membership.self.instance || current.phase === 'ENDED') throw new FencedError();
      // Another member may be about to take over.
      if (!membership.hasLease) throw new Error('this member has no cluster lease');
      signal.throwIfAborted();
      return edit(current);
    });
    if (change === undefined) throw new FencedError();
    return change;
  }
}

function awaitedMachines(awaited: number, since: number): Machines | undefined {
  if (awaited === 0) return undefined;
  return { since, awaited, configured: 0, failed: 0, repeated: 0, unfinished: 0, skipped: 0, failures: [] };
}

function refuseIfStopped({ isStopped }: Change): void {
  if (isStopped) throw new ControlError('NOT_NOW', 'OPERATOR', 'an operator has stopped the change');
}

/** Returns true if a retry would have the same error. */
function isFinal(error: unknown): error is ControlError | SelectionError {
  return (
    error instanceof ControlError ||
    (error instanceof SelectionError && error.reason !== 'MEMBER_UNREACHABLE')
  );
}

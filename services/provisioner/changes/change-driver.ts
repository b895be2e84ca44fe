// Drives one change from its publication to its result. Every step can be repeated by the member that takes over.

import { randomUUID } from 'node:crypto';
import { v7 } from 'uuid';
import { sleep } from '../../../shared/async/clock.js';
import { messageOf } from '../../../shared/errors.js';
import { shortChange } from '../../../shared/model/change-id.js';
import { isRestoredSince } from '../model/restored.js';
import { ControlError } from '../operator/control-error.js';
import { SelectionError } from '../selection/selector.js';
import { decideUndo, hasEndedInFailure } from './automatic-undo.js';
import type { Change } from './change.js';
import { hasPublished, readChanges, resultOfRollout } from './change-history.js';
import type { ChangeContext } from './context.js';
import { isActive } from './rollouts/rollout.js';
import { selectNodes } from './select-nodes.js';
import { BreakageError, type ChangeRequest } from './start-change.js';
import { type UndoFinder, withdrawalTo } from './undo.js';

export interface DriverContext extends ChangeContext {
  readonly finder: UndoFinder;
  /** Starts and drives another change. */
  start(request: ChangeRequest, signal: AbortSignal): Promise<void>;
}

const pollIntervalMs = 500;
/** An undo waits this long for members that do not answer or differ. It covers the lease of one that was killed. */
const maxUndoDelayMs = 10 * 60_000;

/** Another process drives the change, or has ended it. */
class FencedError extends Error {}

export class ChangeDriver {
  readonly #context: DriverContext;
  readonly #id: string;
  #isAnnounced = false;
  /** Monotonic milliseconds. */
  #undoRefusedAt: number | undefined;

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
        const hasAdvanced = await this.#step(await this.#save());
        isFailing = false;
        if (hasAdvanced) continue;
      } catch (error) {
        if (error instanceof FencedError) return;
        const fields = { event: 'change_delayed', change: this.#id, error: messageOf(error) };
        if (!isFailing && !signal.aborted) log.warn(fields, 'a change cannot continue now, and will retry');
        isFailing = true;
      }
      await sleep(rolloutSite.clock, pollIntervalMs, signal).catch(() => {});
    }
  }

  /** Returns false if the change must wait. */
  async #step(change: Change): Promise<boolean> {
    const { revisions, store, rolloutSite } = this.#context;
    if (change.phase === 'PUBLISHING' && !hasPublished(change, await revisions.history())) {
      await store.delete(change);
      return true;
    }
    const rollout = change.rollout === undefined ? undefined : await rolloutSite.store.get(change.rollout);
    if (isRestoredSince(change.storeId, rolloutSite.storeId())) {
      const stop = { reason: 'RESTORED', message: 'no rollout was started, because the store was restored' };
      await this.#end(rollout ? {} : { stop, rollout: undefined });
    } else if (change.phase === 'PUBLISHING') {
      await this.#announce(change);
      await this.#save((it) => ({ ...it, phase: 'SELECTING' }));
    } else if (rollout === undefined) {
      await (change.phase === 'SELECTING' ? this.#startRollout(change) : this.#end({}));
    } else if (change.phase === 'SELECTING') {
      const { isStopped } = await this.#save((it) => ({ ...it, phase: 'ROLLING' }));
      if (isStopped) await this.#context.rollouts.stop(rollout.id, change.by);
    } else if (isActive(rollout)) {
      return false;
    } else {
      const mustUndo = change.options.undoOnFailure && !change.isStopped && hasEndedInFailure(rollout);
      const undoDeclined = mustUndo ? await this.#undo(change) : undefined;
      await this.#end({ result: resultOfRollout(rollout), undoDeclined });
    }
    return true;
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
    try {
      const { request, ...summary } = await selectNodes(this.#context, change);
      const rollout = request && v7();
      const { isStopped } = await this.#save((it) => ({ ...it, ...summary, rollout }));
      if (request === undefined || rollout === undefined) return await this.#end({});
      if (isStopped) throw new ControlError('NOT_NOW', 'OPERATOR', 'an operator has stopped the change');
      await this.#context.rollouts.start({ ...request, id: rollout, change: change.id }, change.by);
    } catch (error) {
      if (!isFinal(error)) throw error;
      const stop = { reason: error.reason, message: `no rollout was started: ${error.message}` };
      await this.#end({ stop, rollout: undefined });
    }
  }

  /** Returns why the change is not undone, if it is not. */
  async #undo(change: Change): Promise<string | undefined> {
    const { finder, publisher, revisions, rolloutSite, signal } = this.#context;
    const history = await readChanges(this.#context);
    if (history.changes.some(({ undo }) => undo?.withdraws.includes(change.id))) return undefined;
    const decision = await decideUndo(this.#context, finder, history, change);
    if ('declined' in decision) return decision.declined;
    const { target } = decision;
    try {
      const { id } = await publisher.propose(await revisions.read(target), signal);
      if ((await this.#save()).isStopped) return undefined;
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
      const now = rolloutSite.clock.monotonic();
      if (!(error instanceof ControlError)) throw error;
      this.#undoRefusedAt ??= now;
      if (now - this.#undoRefusedAt < maxUndoDelayMs) throw error;
      return error.message;
    }
  }

  async #end(fields: Partial<Change>): Promise<void> {
    const { log } = this.#context;
    const { id, result, stop, undoDeclined } = await this.#save((it) => ({
      ...it,
      ...fields,
      phase: 'ENDED',
    }));
    const ended = { event: 'change_ended', change: id, result, reason: stop?.reason };
    if (undoDeclined === undefined) log.info(ended, `change ${shortChange(id)} has ended`);
    else log.warn(ended, `change ${shortChange(id)} has failed, and was not undone: ${undoDeclined}`);
  }

  /** Edits the change if this process still drives it. Without an edit, it only checks that. */
  async #save(edit = (current: Change) => current): Promise<Change> {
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

/** Returns true if a retry would have the same error. */
function isFinal(error: unknown): error is ControlError | SelectionError {
  return (
    error instanceof ControlError ||
    (error instanceof SelectionError && error.reason !== 'MEMBER_UNREACHABLE')
  );
}

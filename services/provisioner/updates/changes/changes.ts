// Reviews, starts, stops and undoes changes, and takes over those whose driver has left the cluster or was restarted.

import { waitAtMost } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { provesFailure } from '../../../../shared/model/causes.ts';
import { shortChange } from '../../../../shared/model/change-id.ts';
import { contentFailureOf } from '../../model/content-failure.ts';
import { ControlError } from '../../model/control-error.ts';
import type { Proposal } from '../revisions/publisher.ts';
import { changeIdOf, type Publication } from '../revisions/revision-store.ts';
import type { RolloutUndo } from '../rollouts/attention.ts';
import type { Rollout } from '../rollouts/rollout.ts';
import { liveInstances, watchMembers } from '../rollouts/takeover.ts';
import type { Change } from './change.ts';
import { ChangeDriver, type DriverContext } from './change-driver.ts';
import {
  type ChangeHistory,
  findChange,
  type ListedChange,
  publishedBy,
  readChanges,
} from './change-history.ts';
import { type ChangePage, planPage } from './change-plan.ts';
import { profileWithFailure } from './content-results.ts';
import type { ChangeContext } from './context.ts';
import { publicationOf, type Withdrawal, withdrawalTo } from './publications.ts';
import { RemainingNodes } from './remaining-nodes.ts';
import { Scope, type ScopeOptions } from './scope.ts';
import { type ChangeRequest, startChange } from './start-change.ts';
import { type FoundUndo, noUndoMessage, UndoFinder } from './undo.ts';

/** A change as a caller describes it. */
export interface ChangeDraft extends Pick<ChangeRequest, 'options' | 'allowBreaking'> {
  /** The ID of a candidate. */
  readonly revision: string;
  readonly scope: Omit<ScopeOptions, 'withdrawn'>;
  /** The change to undo, or empty text. */
  readonly undo: string;
}

export interface Undo {
  readonly change: ListedChange;
  readonly target: Publication;
  readonly withdrawal: Withdrawal;
  /** The options with which the change's revision was last rolled out. */
  readonly options: ListedChange['options'];
}

export interface PageRequest {
  readonly after: string;
  readonly isFull: boolean;
  readonly timeoutMs: number;
}

/** The ended changes that are kept without a revision in the history. @limit rollouts The oldest are deleted. */
const maxUnpublished = 50;
/** The running changes. @limit rollouts `RESOURCE_EXHAUSTED`, `ROLLOUTS_LIMIT`. */
const maxActive = 100;
const closeWaitMs = 1_000;

/** Methods reject with a ControlError, a SelectionError or the store's error. */
export class Changes {
  readonly #context: DriverContext;
  readonly #closed = new AbortController();
  readonly #drivers = new Map<string, Promise<void>>();

  constructor(context: Omit<ChangeContext, 'signal'>) {
    this.#context = {
      ...context,
      signal: this.#closed.signal,
      finder: new UndoFinder(context),
      remaining: new RemainingNodes(context.rolloutSite),
      start: (request, signal) => this.#start(request, signal),
    };
  }

  history(): Promise<ChangeHistory> {
    return readChanges(this.#context);
  }

  async proposeUndo(typed: string, signal: AbortSignal): Promise<Undo & { readonly proposal: Proposal }> {
    const { publisher, revisions } = this.#context;
    const history = await this.history();
    const undo = await this.#undoOf(history, typed);
    const proposal = await publisher.propose(await revisions.read(undo.target), signal);
    // The withdrawn changes are those of this version of the history.
    return { ...undo, proposal: { ...proposal, base: history.version } };
  }

  async review(
    draft: ChangeDraft,
    { after, ...page }: PageRequest,
    signal: AbortSignal,
  ): Promise<ChangePage & { readonly plannedAt: number }> {
    const { publisher, nodes, planner: plannerInUse, rolloutSite } = this.#context;
    const plannedAt = rolloutSite.clock.now();
    const { candidate, scope, options } = await this.#resolve(draft);
    const planner = publisher.isInUse(candidate.id) ? plannerInUse : candidate.planner;
    const plan = { ...options, ...page, planner, scope: new Scope(scope, nodes, candidate.data) };
    return { ...(await planPage(plan, after, signal)), plannedAt };
  }

  /** Returns the change once its revision is current. If the ID is known, it returns that change. */
  async apply(
    draft: ChangeDraft & Pick<ChangeRequest, 'id' | 'by' | 'base' | 'commit' | 'title' | 'author' | 'isUndo'>,
    signal: AbortSignal,
  ): Promise<ListedChange> {
    const { id, by, base, commit, title, author } = draft;
    const { changes } = await this.history();
    const known = changes.find((each) => each.id === id);
    if (known !== undefined) return known;
    if (changes.filter(({ phase }) => phase !== 'ENDED').length >= maxActive)
      throw new ControlError(
        'QUEUE_FULL',
        'ROLLOUTS_LIMIT',
        `${maxActive} changes are running; wait for one`,
      );
    const resolved = await this.#resolve(draft);
    const isUndo = draft.isUndo || resolved.undo !== undefined;
    await this.#start({ ...resolved, id, by, base, commit, title, author, isUndo }, signal);
    const started = (await this.history()).changes.find((each) => each.id === id);
    if (started !== undefined) return started;
    throw new ControlError(
      'UNREACHABLE',
      'CHANGE_PENDING',
      `another call is starting change ${shortChange(id)}; try again`,
    );
  }

  async stop(typed: string, by: string): Promise<ListedChange> {
    const { store, rollouts } = this.#context;
    // The history does not list a change that is still being published.
    const isStored = (await store.list()).some((each) => each.id === typed);
    const id = isStored ? typed : findChange(await this.history(), typed).id;
    const change = await store.update(id, (it) => (it.phase === 'ENDED' ? it : { ...it, isStopped: true }));
    if (change?.rollout !== undefined) await rollouts.stop(change.rollout, by);
    return findChange(await this.history(), id);
  }

  /** Returns how to undo a rollout whose failed content is still served, or undefined if nothing is known about that. */
  async undoOfRollout(rollout: Rollout): Promise<RolloutUndo | undefined> {
    const history = await this.history();
    const id = publishedBy(history, rollout);
    const change = history.changes.find((each) => each.id === id);
    if (change === undefined) return undefined;
    const advised = await this.advisedUndo(history, change);
    return {
      change: change.id,
      revision: advised?.target.id,
      failedOn: advised?.failedOn,
      declined: history.changes.find((each) => each.id === rollout.change)?.undoDeclined,
    };
  }

  /** Returns the revision to go back to, if the change's content has failed and is still served. */
  async advisedUndo(history: ChangeHistory, change: ListedChange): Promise<FoundUndo | undefined> {
    const { finder } = this.#context;
    // Going back further from a revision that an admin went back to needs a decision of theirs.
    if (publicationOf(history, change)?.isUndo) return undefined;
    const isServed = (await finder.failedWith(change.revision)).some(
      ({ servedBy }) => servedBy !== undefined,
    );
    if (!isServed && (await this.failingMachines(history, change)).length === 0) return undefined;
    const found = await finder.find(history, change);
    return 'target' in found && !isSpent(history, change, found.target) ? found : undefined;
  }

  /** Returns the change's failed machines to which the site still gives the failed content. */
  async failingMachines(
    { publications }: ChangeHistory,
    { machines, revision }: ListedChange,
  ): Promise<string[]> {
    const { rolloutSite, planner } = this.#context;
    const names = machines?.failures.map(({ identity }) => identity) ?? [];
    const failing: string[] = [];
    for (const record of names.length === 0 ? [] : await rolloutSite.records(names)) {
      if (record.state === 'CONFIRMED' || record.retiredAt !== undefined) continue;
      if (!contentFailureOf(record) && !provesFailure(record.reason, record.cause)) continue;
      const isServed =
        publications[0]?.id === revision || (await profileWithFailure(planner, record)) !== undefined;
      if (isServed) failing.push(record.identity);
    }
    return failing;
  }

  /** Takes over changes until `close`. Call it once this member has joined. Never rejects. */
  watch(): Promise<void> {
    const { membership, rolloutSite, signal } = this.#context;
    return watchMembers({ membership, clock: rolloutSite.clock, signal }, () => this.#takeOver());
  }

  /** Leaves the changes to the next process or to another member. */
  close(): Promise<void> {
    this.#closed.abort();
    return waitAtMost(this.#context.rolloutSite.clock, closeWaitMs, Promise.all(this.#drivers.values()));
  }

  async #resolve(
    draft: ChangeDraft,
  ): Promise<Pick<ChangeRequest, 'candidate' | 'scope' | 'options' | 'allowBreaking' | 'undo'>> {
    const { scope, options, allowBreaking } = draft;
    const candidate = this.#context.publisher.candidate(draft.revision);
    if (draft.undo === '') return { candidate, scope, options, allowBreaking };
    const { change, target, withdrawal } = await this.#undoOf(await this.history(), draft.undo);
    if (target.id !== candidate.id)
      throw new ControlError(
        'NOT_NOW',
        'NO_UNDO',
        `the undo of change ${shortChange(change.id)} now goes back to another revision; start it again`,
      );
    const undo = { of: change.id, withdraws: withdrawal.changes.map(({ id }) => id), isAutomatic: false };
    return {
      candidate,
      scope: { ...scope, withdrawn: withdrawal.revisions },
      options,
      allowBreaking: true,
      undo,
    };
  }

  async #undoOf(history: ChangeHistory, typed: string): Promise<Undo> {
    const change = findChange(history, typed);
    const found = await this.#context.finder.find(history, change);
    const refuse = (why: string) => new ControlError('NOT_NOW', 'NO_UNDO', noUndoMessage(change, why));
    if ('whyNone' in found) throw refuse(found.whyNone);
    if (isSpent(history, change, found.target))
      throw refuse(
        `change ${shortChange(change.undoneBy ?? '')} has undone it, and another revision was published since`,
      );
    const { options } =
      history.changes.find(
        ({ revision, rollout }) => revision === change.revision && rollout !== undefined,
      ) ?? change;
    return { change, target: found.target, withdrawal: withdrawalTo(history, found.target), options };
  }

  async #start(request: ChangeRequest, signal: AbortSignal): Promise<void> {
    const starting = startChange(this.#context, request, signal);
    this.#drive(request.id, starting);
    await starting;
  }

  async #takeOver(): Promise<void> {
    const { store, membership, log } = this.#context;
    const { instance } = membership.self;
    const isOrphan = (it: Change) => it.phase !== 'ENDED' && !liveInstances(membership).includes(it.driver);
    for (const { id } of (await store.list()).filter(({ phase }) => phase !== 'ENDED')) {
      const change = await store.update(id, (it) => (isOrphan(it) ? { ...it, driver: instance } : it));
      if (change?.driver !== instance || this.#drivers.has(id)) continue;
      log.info({ event: 'change_taken_over', change: id }, 'this process continues a change');
      this.#drive(id);
    }
  }

  /** @param starting the driver waits for it, because it deletes a change that has not published */
  #drive(id: string, starting?: Promise<void>): void {
    const { log, signal } = this.#context;
    const run = async (previous: Promise<void> | undefined) => {
      await Promise.allSettled([previous, starting]);
      await new ChangeDriver(this.#context, id).run();
      if (this.#drivers.get(id) === running) this.#drivers.delete(id);
      if (!signal.aborted) await this.#prune().catch(logFailure);
    };
    const logFailure = (error: unknown) =>
      log.warn({ event: 'changes_not_pruned', error: messageOf(error) }, 'cannot delete old changes');
    const running = run(this.#drivers.get(id));
    this.#drivers.set(id, running);
  }

  async #prune(): Promise<void> {
    const { store, revisions } = this.#context;
    const ended = (await store.list()).filter(({ phase }) => phase === 'ENDED');
    const published = new Set((await revisions.history()).publications.map(changeIdOf));
    const others = ended.filter(({ id }) => !published.has(id));
    const dropped = others.filter(({ publication }) => publication === 'NEW');
    const excess = others.filter(({ publication }) => publication !== 'NEW').slice(maxUnpublished);
    for (const change of [...dropped, ...excess]) await store.delete(change);
  }
}

/** Returns true if repeating an undo would withdraw the work that came after it. */
function isSpent({ publications }: ChangeHistory, { undoneBy }: ListedChange, target: Publication): boolean {
  return undoneBy !== undefined && publications[0]?.id !== target.id;
}

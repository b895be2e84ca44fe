// An admin's calls of the change operation. Each advances time until it has an answer, or until its process is killed.

import { expect } from 'vitest';
import type { Publishing } from '../../../../services/provisioner/api/revision-service.ts';
import { ControlError } from '../../../../services/provisioner/model/control-error.ts';
import type { NodeSelection } from '../../../../services/provisioner/model/node-selection.ts';
import { SelectionError } from '../../../../services/provisioner/monitoring/selection/selector.ts';
import type { ChangeOptions } from '../../../../services/provisioner/updates/changes/change.ts';
import type {
  ChangeHistory,
  ListedChange,
} from '../../../../services/provisioner/updates/changes/change-history.ts';
import { raceAbort } from '../../../../shared/async/clock.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import { bundleOf, type Revision } from './content.ts';
import { type Intent, type Ledger, nameOf } from './ledger.ts';
import { checkReview, reviewOf } from './review-rules.ts';
import { checkUndoTarget, expectsAdvice, newlyFrozen } from './undo-rules.ts';

export interface ApplyOptions extends Partial<ChangeOptions> {
  /** Repeats an earlier call. */
  readonly id?: string;
  /** `names` has every name that `selection` matches, including those of later machines. */
  readonly filter?: { readonly selection: NodeSelection; readonly names: readonly string[] } | undefined;
  /** Nodes that the admin leaves out after a first review. It needs `filter`. */
  readonly skipped?: readonly string[];
  readonly isUndo?: boolean;
  readonly allowBreaking?: boolean;
  /** Runs while the admin reads the review. */
  readonly afterReview?: (() => unknown) | undefined;
  /** Acts like a caller that does not send the reviewed nodes. */
  readonly omitsReview?: boolean;
  /** Sends the same ID again if the process is killed before it answers. */
  readonly repeats?: boolean;
}

/** The reason of a refusal, or KILLED. */
export type Failure = string;

const by = 'admin';
const { signal } = new AbortController();
const defaults: ChangeOptions = {
  batchSize: 2,
  batchPercent: 0,
  maxFailures: 1,
  waitMs: 90_000,
  force: false,
  allowRemoval: false,
  undoOnFailure: false,
};
/** A lost member, a killed call or an automatic undo can cause these. */
const passingFailures = [
  'KILLED',
  'MEMBERS_DIFFER',
  'MEMBER_UNREACHABLE',
  'CHANGE_PENDING',
  'REVISION_CHANGED',
];

export class Admin {
  readonly #simulation: Simulation;
  readonly #ledger: Ledger;
  readonly #disks: string;
  #count = 0;

  constructor(simulation: Simulation, ledger: Ledger, disks: string) {
    this.#simulation = simulation;
    this.#ledger = ledger;
    this.#disks = disks;
  }

  /** Returns a UUID that is the same in each run of a seed. */
  newId(): string {
    this.#count += 1;
    return `${String(this.#count).padStart(8, '0')}-0000-4000-8000-000000000000`;
  }

  /** Reviews a change, and then applies it. */
  async apply(revision: Revision, given: ApplyOptions = {}): Promise<ListedChange | Failure> {
    const { id = this.newId(), filter, skipped = [], isUndo = false, ...others } = given;
    const { allowBreaking = false, afterReview, omitsReview, repeats, ...changed } = others;
    const ledger = this.#ledger;
    const options = { ...defaults, ...changed };
    const scope = { filter: filter?.selection ?? {}, from: '', skipped: new Set(skipped) };
    const bundle = bundleOf(revision, this.#disks);
    const intent = {
      id,
      revision,
      options,
      isUndo,
      scope: filter?.names.filter((name) => !skipped.includes(name)),
    };
    ledger.note(`review ${nameOf({ id })} ${JSON.stringify({ ...others, filter: filter?.selection })}`);
    const reviewed = await this.#command(async ({ publisher, changes }) => {
      const { id: revisionId, base } = await publisher.propose(bundle, signal);
      const draft = { revision: revisionId, scope, options, allowBreaking, undo: '' };
      const page = await changes.review(draft, { after: '', isFull: false, timeoutMs: 60_000 }, signal);
      checkReview(ledger, intent, page);
      return { draft, base, page, review: reviewOf(ledger, revision, page, !omitsReview) };
    });
    if (typeof reviewed === 'string') return reviewed;
    await afterReview?.();

    const { draft, base, page, review } = reviewed;
    const limit = review.isSent ? { names: new Set(review.selected), at: page.plannedAt } : undefined;
    const send = async ({ publisher, changes }: Publishing) => {
      ledger.note(`apply ${nameOf({ id })} to [${review.selected}], admitting [${review.admitted}]`);
      // A process that has started since the review lacks the candidate.
      await publisher.propose(bundle, signal);
      this.#intend({ ...intent, at: ledger.now, revisionId: draft.revision, review });
      return await changes.apply(
        { ...draft, scope: { ...draft.scope, reviewed: limit }, id, by, base, commit: '', isUndo },
        signal,
      );
    };
    const freezes = newlyFrozen(ledger.current?.revision ?? revision, revision).length > 0;
    const expected = freezes && !options.allowDeferred && !allowBreaking ? ['BREAKS_NODES'] : [];
    const answer = await this.#command(send, expected);
    ledger.reach('a freeze is refused without a flag', answer === 'BREAKS_NODES');
    ledger.require(
      typeof answer === 'string' || expected.length === 0,
      `${nameOf({ id })} freezes a node without a flag`,
    );
    return answer === 'KILLED' && repeats ? await this.#command(send, expected) : answer;
  }

  /** Runs the undo that the history advises for its newest failed change. Returns undefined if it advises none. */
  undoAsAdvised(): Promise<ListedChange | Failure | undefined> {
    const ledger = this.#ledger;
    const id = this.newId();
    return this.#command(async ({ changes }) => {
      const [advice] = await this.#advice(changes);
      if (advice === undefined) return undefined;
      const { change, target } = advice;
      ledger.note(`undo ${nameOf(change)} with ${nameOf({ id })}`);
      const { proposal } = await changes.proposeUndo(change.id, signal);
      ledger.require(
        proposal.id === target.revisionId,
        `the undo of ${nameOf(change)} differs from its advice`,
      );
      const { revision, revisionId } = target;
      const undo = { of: change.id, isAutomatic: false };
      const intent = { id, at: ledger.now, revision, revisionId, options: defaults, undo };
      this.#intend(intent);
      const draft = {
        revision: revisionId,
        scope: { filter: {}, from: '' },
        options: defaults,
        undo: change.id,
      };
      const request = {
        ...draft,
        allowBreaking: false,
        id,
        by,
        base: proposal.base,
        commit: '',
        isUndo: false,
      };
      const started = await changes.apply(request, signal);
      ledger.reach('an advised undo is run');
      ledger.reach(
        'an undo goes back past the replaced revision',
        ledger.withdrawnBy(intent)[0]?.intent !== change &&
          ledger.publications.some((each) => each.intent === change),
      );
      return started;
    });
  }

  /** Returns what the undo of a change would do, without running it. */
  previewUndo(id: string) {
    return this.#command(async ({ changes }) => {
      const { change, target, options } = await changes.proposeUndo(id, signal);
      const advised = await changes.advisedUndo(await changes.history(), change);
      const revision = this.#ledger.accepted.find(({ revisionId }) => revisionId === target.id)?.revision;
      return { revision, options, failedOn: advised?.failedOn };
    });
  }

  stop(change: Intent): Promise<ListedChange | Failure> {
    this.#ledger.note(`stop ${nameOf(change)}`);
    change.stoppedAt ??= Number.POSITIVE_INFINITY;
    return this.#command(async ({ changes }) => {
      const stopped = await changes.stop(change.id, by);
      change.stoppedAt = this.#ledger.now;
      return stopped;
    });
  }

  async history(): Promise<ChangeHistory> {
    const history = await this.#command(({ changes }) => changes.history());
    return typeof history === 'string' ? expect.fail(`cannot read the history: ${history}`) : history;
  }

  /** Checks every advised undo, and returns the revision of each by the ID of its change. */
  async checkAdvice(): Promise<Map<string, Revision>> {
    const ledger = this.#ledger;
    const advice = await this.#command(({ changes }) => this.#advice(changes));
    if (typeof advice === 'string') return new Map();
    const latest = ledger.current;
    if (latest !== undefined && expectsAdvice(ledger, latest))
      ledger.require(advice.length > 0, `no undo is advised for the failed ${nameOf(latest)}`);
    return new Map(advice.map(({ change, target }) => [change.id, target.revision]));
  }

  /** Returns the advice of ListChanges, newest first. */
  async #advice(changes: Publishing['changes']): Promise<{ change: Intent; target: Intent }[]> {
    const ledger = this.#ledger;
    const history = await changes.history();
    const advice = [];
    for (const listed of history.changes) {
      if (listed.result !== 'FAILED' || listed.undoneBy !== undefined) continue;
      const revisionId = (await changes.advisedUndo(history, listed))?.target.id;
      const change = ledger.intents.get(listed.id);
      const target = ledger.accepted.find((each) => each.revisionId === revisionId);
      if (change === undefined || target === undefined) continue;
      // A hook that has just run may be unknown to the site.
      if (ledger.running.length === 0) checkUndoTarget(ledger, change, target.revision);
      advice.push({ change, target });
    }
    return advice;
  }

  #intend(intent: Intent): void {
    const { intents, accepted } = this.#ledger;
    if (!accepted.some(({ id }) => id === intent.id)) intents.set(intent.id, intent);
  }

  async #command<T>(
    call: (site: Publishing) => Promise<T>,
    expected: readonly Failure[] = [],
  ): Promise<T | Failure> {
    const simulation = this.#simulation;
    await simulation.until(() => simulation.provisioner?.publishing !== undefined, 600_000, 'a provisioner');
    const { publishing, proc } = simulation.provisioner ?? expect.fail();
    let isAnswered = false;
    const answer = raceAbort(call(publishing ?? expect.fail()), proc.ended).catch((error: unknown) => {
      const isRefusal = error instanceof ControlError || error instanceof SelectionError;
      const failure = proc.hasExited ? 'KILLED' : isRefusal ? error.reason : 'INTERNAL';
      this.#ledger.note(`the command fails: ${failure}`);
      this.#ledger.require(
        [...passingFailures, ...expected].includes(failure),
        `a command was refused: ${error}`,
      );
      return failure;
    });
    void answer.then(() => {
      isAnswered = true;
    });
    await simulation.advance(0);
    await simulation.until(() => isAnswered, 120_000, "the admin's command");
    return await answer;
  }
}

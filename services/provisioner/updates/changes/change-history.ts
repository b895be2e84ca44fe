// Lists the site's changes with their results. A publication without a stored change is listed as one too.

import { shortChange } from '../../../../shared/model/change-id.ts';
import { count, quote } from '../../../../shared/text.ts';
import { ControlError } from '../../model/control-error.ts';
import { changeIdOf, type History, type Publication } from '../revisions/revision-store.ts';
import { isActive, type Rollout } from '../rollouts/rollout.ts';
import { type Change, type ChangeResult, excerptOf } from './change.ts';
import type { ChangeContext } from './context.ts';
import { inferPublication } from './infer-publication.ts';
import type { RemainingNodes } from './remaining-nodes.ts';

interface Sources extends Pick<ChangeContext, 'store' | 'revisions' | 'rolloutSite' | 'results'> {
  readonly remaining: RemainingNodes;
}

export interface ListedChange extends Omit<Change, 'options' | 'scope' | 'driver' | 'storeId' | 'base'> {
  readonly title: string;
  readonly result: ChangeResult;
  readonly options?: Change['options'];
  /** The nodes on which its content has failed in a stored rollout, even if they have other content now. */
  readonly failedNodes: readonly string[];
  /** The latest undo that has withdrawn it. */
  readonly undoneBy: string | undefined;
}

export interface ChangeHistory extends History {
  /** Newest first. */
  readonly changes: readonly ListedChange[];
}

type Known = Omit<ListedChange, 'title' | 'result' | 'undoneBy' | 'failedNodes'> &
  Pick<Change, 'title' | 'result'>;

const minPrefixLength = 4;
const idSuffix = /^([0-9a-f]{16}(?=-[0-9a-f]{8}$)|[0-9a-f]{4,}(?=-dirty$)).*/;

/** The IDs by which a change is found, in order of precedence. */
const idsOfChange: readonly ((change: ListedChange) => string | undefined)[] = [
  ({ id }) => id,
  ({ rollout }) => rollout,
  ({ revision, publication }) => (publication === 'NEW' ? revision : undefined),
  // An undo has the commit of the change that it goes back to.
  ({ commit, publication, undo }) => (publication === 'NEW' && undo === undefined ? commit : undefined),
];

const endedBeforeFailure = 'it had already stopped or ended when the failure became known';

/** @throws the store's error */
export async function readChanges({
  store,
  revisions,
  rolloutSite,
  results,
  remaining,
}: Sources): Promise<ChangeHistory> {
  // A change is stored before its publication, so this order finds the change of every publication.
  const history = await revisions.history();
  const stored = (await store.list()).filter(
    (each) => each.phase !== 'PUBLISHING' || hasPublished(each, history),
  );
  const ids = new Set(stored.map(({ id }) => id));
  const others = history.publications
    .map((each, index) => asChange(each, history.publications[index + 1]))
    .filter(({ id }) => !ids.has(id));
  const known: Known[] = [...stored, ...others].sort((a, b) => b.startedAt - a.startedAt);
  const updates = (await rolloutSite.store.list()).filter(
    ({ operation, state }) => operation === 'UPDATE' && state !== 'HIDDEN',
  );
  // A node can report its failure after the rollout has ended.
  const failing = new Set((await results.failedUpdates()).map(({ failure }) => failure.rollout));
  const changes = known.map(async (change) => {
    const rollouts = rolloutsOf(change, updates, failing, history);
    const own = rollouts.find(({ id }) => id === change.rollout);
    const failedNodes = await results.failedIn(rollouts);
    const rolloutIds = [change.rollout ?? [], rollouts.map(({ id }) => id)].flat();
    const hasFailed =
      failedNodes.length > 0 || Boolean(change.machines?.failed) || rolloutIds.some((id) => failing.has(id));
    const continues =
      change.publication === 'NEW'
        ? undefined
        : (change.continues ?? inferPublication(history.publications, change));
    // A change that published nothing is undone together with the publication that it has continued.
    const undoneBy = known.find(({ undo }) => undo?.withdraws.includes(continues ?? change.id))?.id;
    const lacksUndo = change.options?.undoOnFailure && change.phase === 'ENDED' && hasFailed && !undoneBy;
    return {
      ...change,
      title: titleOf(change, known),
      continues,
      // Callers take awaited machines without a rollout to mean that none will follow.
      machines: change.phase === 'SELECTING' && own === undefined ? undefined : change.machines,
      rollout: change.phase === 'ENDED' ? change.rollout : own?.id,
      result: await resultOf(change, rollouts, hasFailed, remaining),
      failedNodes,
      undoneBy,
      undoDeclined: change.undoDeclined ?? (lacksUndo ? endedBeforeFailure : undefined),
    };
  });
  return { ...history, changes: await Promise.all(changes) };
}

/** Returns true if the write that makes the change's revision current has taken effect. */
export function hasPublished({ id, publication, storeId }: Change, history: History): boolean {
  if (publication === 'CONFIRMED') return history.logId === storeId;
  return history.publications.some((each) => changeIdOf(each) === id);
}

/**
 * @param typed the beginning of the ID of a change or, failing that, of its rollout, its revision or its commit
 * @throws ControlError
 */
export function findChange({ changes }: ChangeHistory, typed: string): ListedChange {
  const prefix = typed.trim().toLowerCase();
  const refuse = (problem: string) =>
    new ControlError(
      'NOT_FOUND',
      'CHANGE_NOT_FOUND',
      `${problem}; "slipway profiles history" lists the changes`,
    );
  if (prefix.length < minPrefixLength)
    throw refuse(
      `there is no change ${quote(typed)}, because an ID has at least ${minPrefixLength} characters`,
    );
  for (const idOf of idsOfChange) {
    const matches = changes.filter((change) => matchesId(idOf(change), prefix));
    const [newest] = matches;
    if (newest === undefined) continue;
    if (matches.every((change) => idOf(change) === idOf(newest))) return newest;
    throw refuse(`several changes start with ${quote(typed)}`);
  }
  throw refuse(`there is no change ${quote(typed)}`);
}

/** JSON prints a revision with the digest of its secrets, and views shorten the commit before `-dirty`. */
function matchesId(id: string | undefined, prefix: string): boolean {
  return id !== undefined && (id.startsWith(prefix) || id.startsWith(prefix.replace(idSuffix, '$1')));
}

/** Returns the ID of the change that has published the rollout's revision. */
export function publishedBy({ publications }: History, rollout: Rollout): string | undefined {
  return rollout.publishedBy ?? inferPublication(publications, rollout);
}

/** Returns the result of a change with this rollout, provided that its content has not failed. */
function resultOfRollout(rollout: Rollout): ChangeResult {
  const { state, counts } = rollout;
  if (isActive(rollout)) return 'RUNNING';
  if (state === 'STOPPED' || counts.FAILED > 0 || counts.UNFINISHED > 0) return 'INCOMPLETE';
  return counts.SUCCEEDED > 0 ? 'SUCCEEDED' : 'NO_UPDATES';
}

/**
 * Returns a change's own rollout and, for a publication, the later updates to the same content, newest first. An update with
 * other secrets counts only if it has succeeded, because a secret can fail a good revision.
 */
function rolloutsOf(
  change: Known,
  updates: readonly Rollout[],
  failing: ReadonlySet<string | undefined>,
  history: History,
): Rollout[] {
  const later = updates.filter((rollout) => publishedBy(history, rollout) === change.id);
  const content = change.plannedRevision ?? later.at(-1)?.revision;
  const hasSucceeded = (rollout: Rollout) =>
    resultOfRollout(rollout) === 'SUCCEEDED' && !failing.has(rollout.id);
  const isRelated = (rollout: Rollout) =>
    later.includes(rollout) && (rollout.revision === content || hasSucceeded(rollout));
  return updates.filter((each) => each.id === change.rollout || isRelated(each));
}

/**
 * A later rollout completes a change only by finishing the nodes that an earlier one has left. The change stays incomplete
 * if it does not know those nodes, as after a stop before its rollout began.
 */
async function resultOf(
  change: Known,
  rollouts: readonly Rollout[],
  hasFailed: boolean,
  remaining: RemainingNodes,
): Promise<ChangeResult> {
  const own = rollouts.find(({ id }) => id === change.rollout);
  const isAwaiting = change.phase !== 'ENDED' && (own === undefined || Boolean(change.machines?.awaited));
  if (isAwaiting || (own && isActive(own))) return 'RUNNING';
  const stored = change.result ?? (change.stop ? 'INCOMPLETE' : 'NO_UPDATES');
  const withoutRollouts = own ? ownResult(change, undefined) : stored;
  if (hasFailed || withoutRollouts === 'FAILED') return 'FAILED';
  if (rollouts.some(isActive)) return 'RUNNING';
  if (withoutRollouts === 'INCOMPLETE') return 'INCOMPLETE';
  const hasLeftNodes = rollouts.some((each) => resultOfRollout(each) === 'INCOMPLETE');
  if (hasLeftNodes && (rollouts.length === 1 || (await remaining.existIn(rollouts)))) return 'INCOMPLETE';
  return rollouts.some(({ counts }) => counts.SUCCEEDED > 0) ? 'SUCCEEDED' : withoutRollouts;
}

/** Returns the result of a change's own rollout and waiting machines, provided that no update has failed on its content. */
export function ownResult(
  { machines, leftOut }: Pick<Change, 'machines' | 'leftOut'>,
  rollout: Rollout | undefined,
): ChangeResult {
  if (machines?.failed) return 'FAILED';
  if (machines?.unfinished || leftOut?.unreviewed) return 'INCOMPLETE';
  const result = rollout === undefined ? 'NO_UPDATES' : resultOfRollout(rollout);
  return result === 'NO_UPDATES' && machines?.configured ? 'SUCCEEDED' : result;
}

/** Describes a change whose caller gave it no title. */
function titleOf(
  { title, undo, publication, previousRevision, files }: Known,
  known: readonly Known[],
): string {
  if (title) return title;
  const undone = known.find(({ id }) => id === undo?.of);
  if (undone !== undefined) return `Undo "${titleOf({ ...undone, undo: undefined }, known)}"`;
  if (undo !== undefined) return `Undo change ${shortChange(undo.of)}`;
  if (publication === 'NONE') return 'Update nodes';
  if (publication === 'CONFIRMED') return 'Publish the current profiles again';
  if (previousRevision === '') return 'Publish the first profiles';
  const others = files.count > 1 ? ` and ${count(files.count - 1, 'other file')}` : '';
  return files.count === 0 ? 'Publish the profiles' : `Edit ${files.first[0]}${others}`;
}

function asChange(publication: Publication, previous: Publication | undefined): Known {
  const { id: revision, by, at: startedAt, commit } = publication;
  return {
    id: changeIdOf(publication),
    phase: 'ENDED',
    revision,
    previousRevision: previous?.id ?? '',
    publication: 'NEW',
    by,
    startedAt,
    commit,
    files: excerptOf([]),
  };
}

// Lists the site's changes with their results. A publication without a stored change is listed as one too.

import { withoutSecrets } from '../../../../shared/model/profiles-revision.js';
import { quote } from '../../../../shared/text.js';
import { ControlError } from '../../model/control-error.js';
import { changeIdOf, type History, type Publication } from '../revisions/revision-store.js';
import { isActive, type Rollout } from '../rollouts/rollout.js';
import { type Change, type ChangeResult, excerptOf } from './change.js';
import type { ChangeContext } from './context.js';

type Sources = Pick<ChangeContext, 'store' | 'revisions' | 'rolloutSite' | 'results'>;

export interface ListedChange extends Omit<Change, 'options' | 'scope' | 'driver' | 'storeId' | 'base'> {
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

type Known = Omit<ListedChange, 'result' | 'undoneBy' | 'failedNodes'> & Pick<Change, 'result'>;

const minPrefixLength = 4;
const endedBeforeFailure = 'it had already stopped or ended when the failure became known';

/** @throws the store's error */
export async function readChanges({
  store,
  revisions,
  rolloutSite,
  results,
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
  const changes = known.map(async (change, index) => {
    const replacedAt = known.slice(0, index).findLast(({ publication }) => publication === 'NEW')?.startedAt;
    const rollouts = rolloutsOf(change, updates, failing, replacedAt);
    const own = rollouts.find(({ id }) => id === change.rollout);
    const failedNodes = await results.failedIn(rollouts);
    const rolloutIds = [change.rollout ?? [], rollouts.map(({ id }) => id)].flat();
    const hasFailed = failedNodes.length > 0 || rolloutIds.some((id) => failing.has(id));
    const undoneBy = undoOf(change, known)?.id;
    const lacksUndo = change.options?.undoOnFailure && change.phase === 'ENDED' && hasFailed && !undoneBy;
    return {
      ...change,
      rollout: change.phase === 'ENDED' ? change.rollout : own?.id,
      result: resultOf(change, rollouts, hasFailed),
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
 * @param typed the beginning of the ID of a change or, failing that, of its revision
 * @throws ControlError
 */
export function findChange({ changes }: ChangeHistory, typed: string): ListedChange {
  const prefix = typed.trim().toLowerCase();
  const advice = '"slipway profiles history" lists the changes';
  const byId = changes.filter(({ id }) => id.startsWith(prefix));
  const byRevision = changes.filter(
    ({ revision, publication }) => publication === 'NEW' && revision.startsWith(prefix),
  );
  const [found] = [...byId, ...byRevision];
  if (prefix.length < minPrefixLength)
    throw new ControlError(
      'NOT_FOUND',
      'CHANGE_NOT_FOUND',
      `there is no change ${quote(typed)}, because an ID has at least ${minPrefixLength} characters; ${advice}`,
    );
  if (found === undefined)
    throw new ControlError('NOT_FOUND', 'CHANGE_NOT_FOUND', `there is no change ${quote(typed)}; ${advice}`);
  if (
    byId.length > 1 ||
    (byId.length === 0 && byRevision.some(({ revision }) => revision !== found.revision))
  )
    throw new ControlError(
      'NOT_FOUND',
      'CHANGE_NOT_FOUND',
      `several changes start with ${quote(typed)}; ${advice}`,
    );
  return found;
}

/** Returns the result of a change with this rollout, provided that its content has not failed. */
export function resultOfRollout(rollout: Rollout): ChangeResult {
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
  replacedAt = Number.POSITIVE_INFINITY,
): Rollout[] {
  const later = updates.filter(
    ({ revision, startedAt }) =>
      withoutSecrets(revision) === change.revision && startedAt >= change.startedAt && startedAt < replacedAt,
  );
  const content = change.plannedRevision ?? later.at(-1)?.revision;
  const hasSucceeded = (rollout: Rollout) =>
    resultOfRollout(rollout) === 'SUCCEEDED' && !failing.has(rollout.id);
  const isRelated = (rollout: Rollout) =>
    change.publication === 'NEW' &&
    later.includes(rollout) &&
    (rollout.revision === content || hasSucceeded(rollout));
  return updates.filter((each) => each.id === change.rollout || isRelated(each));
}

function resultOf(change: Known, rollouts: readonly Rollout[], hasFailed: boolean): ChangeResult {
  const own = rollouts.find(({ id }) => id === change.rollout);
  if (own ? isActive(own) : change.phase !== 'ENDED') return 'RUNNING';
  const stored = change.result ?? (change.stop ? 'INCOMPLETE' : 'NO_UPDATES');
  const results = [...rollouts.map(resultOfRollout), ...(own ? [] : [stored])];
  if (hasFailed || results.includes('FAILED')) return 'FAILED';
  return results.find((result) => result !== 'NO_UPDATES') ?? 'NO_UPDATES';
}

/** A change that published nothing is undone together with the publication that it has continued. */
function undoOf(change: Known, newestFirst: readonly Known[]): Known | undefined {
  const published = newestFirst
    .slice(newestFirst.indexOf(change))
    .find(({ publication }) => publication === 'NEW');
  return newestFirst.find(({ undo }) => undo?.withdraws.includes(published?.id ?? change.id));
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

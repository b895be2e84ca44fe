// Checks a change's guards, stores it, and publishes its revision.

import { count } from '../../../../shared/text.ts';
import type { Bundle } from '../../content/profiles/bundle.ts';
import { ControlError } from '../../model/control-error.ts';
import { needsDiagnosis } from '../../monitoring/selection/own-nodes.ts';
import { DamagedRevisionError } from '../revisions/archive.ts';
import type { Candidate } from '../revisions/candidate.ts';
import { revisionChanged } from '../revisions/publisher.ts';
import { changeIdOf, type History } from '../revisions/revision-store.ts';
import { type Change, type ChangeOptions, type EarlierFailures, excerptOf } from './change.ts';
import { planPages } from './change-plan.ts';
import type { ChangeContext } from './context.ts';
import { type Reviewed, Scope, type ScopeOptions } from './scope.ts';

export interface ChangeRequest extends Pick<Change, 'id' | 'by' | 'commit' | 'title' | 'author' | 'undo'> {
  readonly candidate: Candidate;
  /** The version of the history that was reviewed. */
  readonly base: string;
  readonly isUndo: boolean;
  readonly allowBreaking: boolean;
  readonly scope: ScopeOptions;
  readonly options: ChangeOptions;
}

interface Effects extends Pick<Change, 'frozen' | 'unfrozen'> {
  readonly reviewed: Reviewed | undefined;
  /** Each node with its reason. */
  readonly broken: readonly string[];
  readonly admitted: EarlierFailures;
}

type Found = Record<'selected' | 'broken' | 'frozen' | 'unfrozen', string[]>;

const shownNames = 3;

/**
 * Returns once the revision is current, or without doing anything if the ID is taken. After an error, the stored change may
 * still be PUBLISHING, and its driver must settle it.
 *
 * @throws ControlError, SelectionError or the store's error; the signal's reason if it is aborted before the publication
 */
export async function startChange(
  context: ChangeContext,
  request: ChangeRequest,
  signal: AbortSignal,
): Promise<void> {
  const { store, revisions, publisher, membership, rolloutSite } = context;
  const { id, by, commit, title, author, undo, candidate, base, isUndo, options } = request;
  const history = await revisions.history();
  const publication = await publisher.publicationOf(history, candidate.id);
  if (publication !== 'NONE' && history.version !== base) throw revisionChanged(history);
  const files = excerptOf(await changedFiles(context, history, candidate.bundle));
  const effects = await planEffects(context, request, publication !== 'NONE', signal);
  if (!request.allowBreaking) refuseBreakage(effects.broken);
  signal.throwIfAborted();

  const [current] = history.publications;
  const change: Omit<Change, 'scope'> = {
    id,
    phase: 'PUBLISHING',
    driver: membership.self.instance,
    storeId: rolloutSite.storeId(),
    revision: candidate.id,
    previousRevision: current?.id ?? '',
    publication,
    base,
    by,
    startedAt: rolloutSite.clock.now(),
    commit,
    title,
    author,
    continues: publication === 'NEW' ? undefined : current && changeIdOf(current),
    options,
    undo,
    files,
    frozen: effects.frozen,
    unfrozen: effects.unfrozen,
  };
  const scope = { ...request.scope, reviewed: effects.reviewed };
  const stored = await store.create(change, scope, effects.admitted);
  if (stored === undefined) return;
  try {
    if (publication === 'NONE') await store.update(id, (it) => ({ ...it, phase: 'SELECTING' }));
    else await publisher.commit(candidate, { base, commit, isUndo, by, change: id }, signal);
  } catch (error) {
    // After any other error, the write may still take effect.
    if (error instanceof ControlError || error === signal.reason) await store.delete(stored);
    throw error;
  }
}

/** Plans again, because nodes can be provisioned during the review. If the caller sent no review, this plan is one. */
async function planEffects(
  { nodes, publisher, planner: plannerInUse, rolloutSite }: ChangeContext,
  { candidate, options, scope: given }: ChangeRequest,
  publishes: boolean,
  signal: AbortSignal,
): Promise<Effects> {
  const scope = new Scope({ ...given, reviewed: undefined }, nodes, candidate.data);
  const { filter, withdrawn } = given;
  const reviewed = withdrawn === undefined ? given.reviewed : undefined;
  // The filter's identities can exceed the size limit of a stored change, and the publication can alter a node's findings.
  const cannotStoreFilter = filter.identities !== undefined || needsDiagnosis(filter);
  const needsNames = reviewed === undefined && cannotStoreFilter;
  if (!publishes && !needsNames) return { reviewed, broken: [], admitted: new Map() };

  const at = rolloutSite.clock.now();
  const planner = publisher.isInUse(candidate.id) ? plannerInUse : candidate.planner;
  const found: Found = { selected: [], broken: [], frozen: [], unfrozen: [] };
  const admitted = new Map<string, string>();
  await nodes.beginSnapshot();
  for await (const page of planPages({ ...options, planner, scope }, signal)) {
    found.selected.push(...page.selected.map(({ identity }) => identity));
    for (const { identity, brokenBy, stage, unfrozen, earlierFailure = '' } of page.nodes) {
      // A run in progress can be the retry of a waiting machine, whose next run gets the revision.
      if (publishes && (stage === 'ADMITTED' || stage === 'BOOTING')) admitted.set(identity, earlierFailure);
      if (unfrozen) found.unfrozen.push(identity);
      if (brokenBy === 'DEFERRED') found.frozen.push(identity);
      const isAllowed = brokenBy === undefined || (brokenBy === 'DEFERRED' && options.allowDeferred);
      if (!isAllowed) found.broken.push(`${identity} (${brokenBy})`);
    }
  }
  return {
    reviewed: needsNames ? { names: new Set(found.selected), at } : reviewed,
    broken: found.broken,
    admitted,
    frozen: found.frozen.length > 0 ? excerptOf(found.frozen) : undefined,
    unfrozen: found.unfrozen.length > 0 ? excerptOf(found.unfrozen) : undefined,
  };
}

function refuseBreakage(broken: readonly string[]): void {
  if (broken.length === 0) return;
  const list = broken.slice(0, shownNames).join(', ') + (broken.length > shownNames ? ', …' : '');
  throw new BreakageError(`${count(broken.length, 'configured node')}: ${list}`);
}

/** The revision would refuse configured nodes, fail on them or leave them without a profile. */
export class BreakageError extends ControlError {
  /** Their number and the first names. */
  readonly nodes: string;

  constructor(nodes: string) {
    super(
      'NOT_NOW',
      'BREAKS_NODES',
      `nothing was published, because the revision breaks ${nodes}; correct it, or pass --allow-breaking`,
    );
    this.nodes = nodes;
  }
}

/** Every file counts as changed if the current revision is damaged, because the change may be its repair. */
async function changedFiles(
  { revisions }: ChangeContext,
  { publications: [current] }: History,
  next: Bundle,
): Promise<string[]> {
  const old = await (current && revisions.read(current))?.catch((error: unknown) => {
    if (!(error instanceof DamagedRevisionError)) throw error;
  });
  const before = new Map(old?.files.map(({ path, content }) => [path, content]));
  const after = new Map(next.files.map(({ path, content }) => [path, content]));
  return [...new Set([...before.keys(), ...after.keys()])].filter((path) => {
    const content = after.get(path);
    return content === undefined || !before.get(path)?.equals(content);
  });
}

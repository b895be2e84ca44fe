// Checks a change's guards, stores it, and publishes its revision.

import { count } from '../../../../shared/text.js';
import type { Bundle } from '../../content/profiles/bundle.js';
import { ControlError } from '../../model/control-error.js';
import { DamagedRevisionError } from '../revisions/archive.js';
import type { Candidate } from '../revisions/candidate.js';
import { revisionChanged } from '../revisions/publisher.js';
import type { History } from '../revisions/revision-store.js';
import { type Change, type ChangeOptions, excerptOf } from './change.js';
import { planPages } from './change-plan.js';
import type { ChangeContext } from './context.js';
import { Scope, type ScopeOptions } from './scope.js';

export interface ChangeRequest extends Pick<Change, 'id' | 'by' | 'commit' | 'undo'> {
  readonly candidate: Candidate;
  /** The version of the history that was reviewed. */
  readonly base: string;
  readonly isUndo: boolean;
  readonly allowBreaking: boolean;
  /** A node that the revision defers does not count as broken. */
  readonly allowDeferred?: boolean | undefined;
  readonly scope: ScopeOptions;
  readonly options: ChangeOptions;
}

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
  const { store, revisions, publisher, nodes, membership, rolloutSite } = context;
  const { id, by, commit, undo, candidate, base, isUndo, options } = request;
  const history = await revisions.history();
  const publication = await publisher.publicationOf(history, candidate.id);
  if (publication !== 'NONE' && history.version !== base) throw revisionChanged(history);
  const scope = new Scope(request.scope, nodes, candidate.data);
  const names = await scope.namesToStore();
  const files = excerptOf(await changedFiles(context, history, candidate.bundle));
  if (publication !== 'NONE' && !request.allowBreaking) await refuseBreakage(context, request, signal);
  signal.throwIfAborted();

  const { filter, from, withdrawn } = request.scope;
  const change: Change = {
    id,
    phase: 'PUBLISHING',
    driver: membership.self.instance,
    storeId: rolloutSite.storeId(),
    revision: candidate.id,
    previousRevision: history.publications[0]?.id ?? '',
    publication,
    base,
    by,
    startedAt: rolloutSite.clock.now(),
    commit,
    scope: { filter, from, withdrawn },
    options,
    undo,
    files,
  };
  const stored = await store.create(change, names);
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

/** Plans again, because nodes can be provisioned during the review. */
async function refuseBreakage(
  { nodes }: ChangeContext,
  { candidate: { planner }, options: { allowRemoval }, allowDeferred }: ChangeRequest,
  signal: AbortSignal,
): Promise<void> {
  await nodes.beginSnapshot();
  const scope = { among: async () => new Set<string>() };
  const broken: string[] = [];
  for await (const page of planPages({ planner, scope, force: false, allowRemoval }, signal))
    for (const { identity, brokenBy } of page.nodes)
      if (brokenBy !== undefined && !(allowDeferred && brokenBy === 'DEFERRED'))
        broken.push(`${identity} (${brokenBy})`);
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

// Locates a change in the history of publications, and lists the changes that an undo withdraws.

import { changeIdOf, type Publication } from '../revisions/revision-store.ts';
import type { StoredScope } from './change.ts';
import type { ChangeHistory, ListedChange } from './change-history.ts';

export interface Withdrawal {
  /** Newest first. */
  readonly changes: readonly ListedChange[];
  readonly revisions: NonNullable<StoredScope['withdrawn']>;
}

/** Returns the change's own publication, or the one that it has continued. */
export function publicationOf(
  { publications }: ChangeHistory,
  change: ListedChange,
): Publication | undefined {
  const id = change.publication === 'NEW' ? change.id : change.continues;
  return publications.find((each) => changeIdOf(each) === id);
}

/** Returns the publications of other revisions before the change, newest first. */
export function publicationsBefore(history: ChangeHistory, change: ListedChange): Publication[] {
  const own = publicationOf(history, change);
  return history.publications.filter(
    ({ id, sequence }) => sequence < (own?.sequence ?? 0) && id !== change.revision,
  );
}

/** Returns the changes since the target's publication, and their revisions. */
export function withdrawalTo({ publications, changes }: ChangeHistory, target: Publication): Withdrawal {
  const later = publications.filter(({ id, sequence }) => sequence > target.sequence && id !== target.id);
  const revisions: Record<string, number> = {};
  // A node that has kept a revision since an earlier publication did not receive it from the withdrawn one.
  for (const { id, at } of later)
    revisions[id] = publications.some((each) => each.id === id && each.sequence < target.sequence) ? at : 0;
  const ids = later.map(changeIdOf);
  return { changes: changes.filter(({ id }) => ids.includes(id)), revisions };
}

// Describes changes and their results, for the commands and the dashboard.

import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { enumName } from '../text/enum-name.ts';
import type { Style } from '../text/style.ts';
import { shortCommit } from './revisions.ts';

const styles: Partial<Record<ChangeResult, Style>> = {
  [ChangeResult.SUCCEEDED]: 'good',
  [ChangeResult.FAILED]: 'bad',
  [ChangeResult.INCOMPLETE]: 'busy',
};

/** Returns, for example, `no updates`. */
export function styledChangeResult(result: ChangeResult = ChangeResult.UNSPECIFIED): {
  readonly text: string;
  readonly style: Style | undefined;
} {
  const name = result === ChangeResult.UNSPECIFIED ? '' : enumName(ChangeResult, result);
  return { text: name.toLowerCase().replaceAll('_', ' '), style: styles[result] };
}

/** Returns printable text. A change of which only the ID is known has no title. */
export function changeTitle({ id, title }: Pick<Change, 'id' | 'title'>): string {
  return printable(title || `Change ${shortChange(id)}`);
}

/** Returns printable text, such as `alice (applied by ci)`. Only the admin's name is verified, so it is always shown. */
export function changeAuthor({ author, startedBy }: Pick<Change, 'author' | 'startedBy'>): string {
  return printable(author && author !== startedBy ? `${author} (applied by ${startedBy})` : startedBy);
}

/** Returns printable text, such as `f151ec66 "Greet visitors"`. */
export function changeName(change: Pick<Change, 'id' | 'title'>): string {
  const id = printable(shortChange(change.id));
  return change.title ? `${id} "${changeTitle(change)}"` : id;
}

/** Returns the IDs that only --verbose shows. */
export function changeIds({ revision, commit, rollout }: Change): string {
  const ids = [
    `revision ${shortRevision(revision)}`,
    commit && `commit ${shortCommit(commit, 8)}`,
    rollout && `rollout ${rollout}`,
  ];
  return printable(ids.filter(Boolean).join(', '));
}

/** Returns the command that undoes a change. */
export function undoChangeCommand(id: string): string {
  return `slipway apply --undo ${printable(shortChange(id))}`;
}

/** Returns the sentence that must accompany an undo if its revision has failed on a node, or else empty text. */
export function undoCaution(failedOn: string | undefined): string {
  return failedOn ? `The undo goes back to content that has failed on ${printable(failedOn)}.` : '';
}

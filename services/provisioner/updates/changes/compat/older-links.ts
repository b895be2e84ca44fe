// Adds the links that the changes and rollouts of 0.6.0 lack, or that a member of 0.6.0 has erased. It infers them from the
// times. Remove it when stores of that release need no longer open.

import { withoutSecrets } from '../../../../../shared/model/profiles-revision.ts';
import { changeIdOf, type Publication } from '../../revisions/revision-store.ts';

/**
 * Returns the ID of the change whose publication was current when a change or a rollout of this revision started.
 *
 * @param publications newest first
 */
export function inferPublication(
  publications: readonly Publication[],
  { revision, startedAt }: { readonly revision: string; readonly startedAt: number },
): string | undefined {
  const current = publications.find(({ at }) => at <= startedAt);
  return current?.id === withoutSecrets(revision) ? changeIdOf(current) : undefined;
}

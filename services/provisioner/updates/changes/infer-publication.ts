// Infers the publication of a stored change or rollout from the times. The entries that 0.6.0 has written or rewritten lack
// that link.

import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { changeIdOf, type Publication } from '../revisions/revision-store.ts';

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

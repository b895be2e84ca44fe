// Reads the stored revisions of a site that publishes its profiles.

import type { Bundle } from '../../services/provisioner/offline/profiles.ts';
import {
  type Revision,
  RevisionFiles,
  RevisionServiceService as revisions,
} from '../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { withoutSecrets } from '../../shared/model/profiles-revision.ts';
import { quote } from '../../shared/text.ts';
import { CommandError, exitCodes, UsageError } from '../command-error.ts';
import { minPrefixLength, type Resolved, resolveId } from './changes.ts';
import type { Connection } from './connect.ts';

type Caller = Pick<Connection<unknown>, 'call'>;

/** The default of --timeout. A call can carry all the files of a revision. */
export const revisionTimeout = '5m';

/**
 * Returns the latest publication of a revision.
 *
 * @param typed the ID of a revision, with or without the digest of the secrets, or else any ID that `resolveId` accepts;
 * undefined for the current revision
 * @throws CommandError
 */
export async function findRevision(caller: Caller, typed: string | undefined): Promise<Revision> {
  const prefix = withoutSecrets((typed ?? '').trim().toLowerCase());
  const advice = '"slipway profiles history --verbose" lists the stored ones';
  if (typed !== undefined && prefix.length < minPrefixLength)
    throw new UsageError(`--revision needs at least ${minPrefixLength} characters of an ID; ${advice}`);
  const all = (await caller.call(revisions.listRevisions, {})).revisions;
  const [first, ...others] = all.filter(({ id }) => id.startsWith(prefix));
  if (typed === undefined) {
    if (first !== undefined) return first;
    throw new CommandError('no revision has been published', { exitCode: exitCodes.notFound });
  }
  if (others.some(({ id }) => id !== first?.id))
    throw new UsageError(
      `several revisions start with ${quote(prefix)}; "slipway profiles history --json" lists their full IDs`,
    );
  const found = first ?? revisionOf(await resolveId(caller, typed), all);
  if (found !== undefined) return found;
  throw new CommandError(`${quote(typed)} has no stored revision; ${advice}`, {
    exitCode: exitCodes.notFound,
  });
}

/** Prefers the change's own publication, which has its commit. */
function revisionOf({ change, rollout }: Resolved, all: readonly Revision[]): Revision | undefined {
  const id = withoutSecrets(change?.revision ?? rollout?.revision ?? '');
  const published = all.filter((each) => each.id === id);
  return published.find((each) => each.change === change?.id) ?? published[0];
}

/** @throws CommandError */
export async function fetchBundle({ call }: Caller, id: string): Promise<Bundle> {
  return (await call(revisions.getRevisionFiles, { id })).files ?? RevisionFiles.create();
}

// Finds the credentials that a renewal replaces, and those that must wait, from the node's answers in the run.

import { type Credential, credentialId } from '../../../../shared/model/installation.ts';
import type { Delivery } from '../../model/delivery.ts';
import type { DeliveryMatch } from '../../model/delivery-match.ts';
import { failedOnNode, type WaitingRenewal } from '../../model/node-record.ts';
import { causeOf } from '../../model/renewal-cause.ts';
import { isUnknownContent } from '../../model/unknown-content.ts';
import { holdsRenewals, mayChangeNames, waitFor } from '../../model/waiting-renewals.ts';
import { matchInstalled, type UpdateRun } from './update-run.ts';

/** The part of a renewal that the node has confirmed on the run's own connection. */
export interface Scope {
  readonly match: DeliveryMatch;
  /** The credentials to replace. */
  readonly selected: readonly Credential[];
  /** The selected credentials that justify the renewal. */
  readonly due: readonly Credential[];
  /** See {@link holdsRenewals}. */
  readonly isHeld: boolean;
}

/** @throws the store's error */
export async function confirmScope(run: UpdateRun): Promise<Scope> {
  const { credentials: requested, record, cause } = run.update;
  const match = await matchInstalled(run);
  const isEnrolmentClosed = !(await run.isEnrolmentOpen());
  const site = run.renewalSite();
  const isHeld = holdsRenewals({ ...site, isEnrolmentClosed }, isUnknownContent(match, record));
  const facts = { node: match, site, now: run.clock.now() };
  const selected = match.credentials.filter((each) => requested?.includes(credentialId(each)) ?? true);
  const ids = selected.map(credentialId);
  const failures = record.renewalFailures?.filter((each) => ids.includes(credentialId(each))) ?? [];
  const isRequested =
    cause === 'REQUESTED' && (failures.some(failedOnNode) || run.inventory?.renewalDue === true);
  const due = selected
    .filter((each) => wasReported(each, record.installation?.credentials))
    .filter((each) => isRequested || causeOf([each], facts) !== 'REQUESTED');
  return { match, selected, due, isHeld };
}

/**
 * Returns the waits of the selected credentials of a node whose renewals are held.
 *
 * @param digests those of the names that the renewal would deliver
 */
export function findWaits(
  run: UpdateRun,
  { match, selected }: Scope,
  digests: readonly Delivery['digests'][],
): WaitingRenewal[] {
  const now = run.clock.now();
  return selected
    .filter((each) => mayChangeNames(each, match, digests))
    .flatMap((each) => waitFor(each, now) ?? []);
}

/** The rate limits were applied to the check-in, which came through discovery, so the node itself must confirm it. */
function wasReported(
  { kind, name, state, expiresAt }: Credential,
  reported: readonly Credential[] | undefined,
): boolean {
  return (
    reported?.some(
      (each) =>
        each.kind === kind && each.name === name && each.state === state && each.expiresAt === expiresAt,
    ) ?? true
  );
}

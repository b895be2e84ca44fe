// Finds the credentials that a renewal replaces, and those that must wait, from the node's answers in the run.

import { type Credential, credentialId } from '../../../../shared/model/installation.ts';
import { isAbsoluteExp } from '../../content/tokens/server-claims.ts';
import { confirmsRequest, withEstimatedDates, withEstimatedWaits } from '../../model/compat/older-agents.ts';
import type { CredentialTerms, Delivery } from '../../model/delivery.ts';
import type { DeliveryMatch } from '../../model/delivery-match.ts';
import { failedOnNode, type RenewalFailure, type WaitingRenewal } from '../../model/node-record.ts';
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
  /** The last failures of the selected credentials. */
  readonly failures: readonly RenewalFailure[];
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
    cause === 'REQUESTED' && (failures.some(failedOnNode) || confirmsRequest(run.inventory));
  const due = selected
    .filter((each) => wasReported(each, record.installation?.credentials))
    .filter((each) => isRequested || causeOf([each], facts) !== 'REQUESTED');
  return { match, selected, due, failures, isHeld };
}

/**
 * Returns the waits of the selected credentials of a node whose renewals are held.
 *
 * @param digests those of the names that the renewal would deliver
 */
export function findWaits(
  run: UpdateRun,
  { match, selected, failures }: Scope,
  granted: CredentialTerms,
  digests: readonly Delivery['digests'][],
): WaitingRenewal[] {
  const now = run.clock.now();
  const isRequested = run.update.cause !== 'CA_ROTATED';
  const clues = {
    node: match,
    granted,
    tokenLifetimeMs: tokenLifetimeOf(run, granted),
    isRequested,
    failures,
    now,
  };
  const waits = selected
    .filter((each) => mayChangeNames(each, match, digests))
    .flatMap((each) => waitFor(withEstimatedDates(each, clues), now) ?? []);
  return withEstimatedWaits(waits, clues);
}

function tokenLifetimeOf(
  { settings, enrolment }: UpdateRun,
  { serverClaims }: CredentialTerms,
): number | undefined {
  if (!settings.features.ed25519) return undefined;
  const exp = serverClaims?.exp;
  return exp && !isAbsoluteExp(exp) ? exp * 1_000 : enrolment.serverJwtValidityMs;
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

// Selects the next renewal from a record: finds the due credentials, groups them, and chooses a rate limit.

import { type CredentialId, credentialId, earliestExpiry } from '../../../../shared/model/installation.ts';
import { causeOf, type RenewalCause } from '../../model/renewal-cause.ts';
import { chooseGroup } from './grouping.ts';
import { findNeed, type Situation } from './need.ts';
import { type Timing, timingOf } from './timing.ts';

export interface Renewal {
  readonly credentials: readonly CredentialId[];
  readonly cause: RenewalCause;
  readonly timing: Timing;
  /** The time until the first of the credentials expires; 0 if that is unknown. */
  readonly remainingMs: number;
  /** For ROTATION: identifies the approval. */
  readonly approval?: string;
}

/** Returns undefined if no credential needs a renewal, or if all that do must wait. */
export function nextRenewal(situation: Situation): Renewal | undefined {
  const { record, site, now } = situation;
  const need = findNeed(situation);
  const group = chooseGroup(need, situation);
  if (group === undefined) return undefined;
  const timing = timingOf(group, situation);
  const renewal: Renewal = {
    credentials: group.members.map(credentialId),
    cause: causeOf(group.due, situation),
    timing,
    remainingMs: (earliestExpiry(group.due) ?? record.credentialExpiresAt ?? now) - now,
  };
  return timing === 'ROTATION' ? { ...renewal, approval: JSON.stringify(site.approvedCas) } : renewal;
}

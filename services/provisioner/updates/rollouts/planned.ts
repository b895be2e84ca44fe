// Checks that a node of an update would still receive its planned content.

import { type Comparison, comparePlans, parseFingerprint } from '../../model/fingerprint.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { RolloutSite } from './context.js';
import type { Rollout } from './rollout.js';

/** Finds out whether an edit of the profiles has changed the node's content. @throws the store's error */
export async function checkProfiles(
  site: RolloutSite,
  { operation, revision, hasFingerprints }: Rollout,
  fingerprint: string | undefined,
  record: NodeRecord | undefined,
): Promise<Comparison> {
  if (operation !== 'UPDATE' || revision === site.revision()) return 'PLANNED';
  if (!hasFingerprints) return 'EDITED';
  const planned = parseFingerprint(fingerprint);
  // The owner refuses the update of a node that is not confirmed.
  if (planned && record?.state !== 'CONFIRMED') return 'PLANNED';
  return comparePlans(planned, record && (await site.planner.fingerprint(record, false)));
}

// Checks that a node of an update would still receive its planned content.

import {
  type Comparison,
  comparePlans,
  frozen,
  parseFingerprint,
  withoutSecret,
} from '../../model/fingerprint.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { RolloutSite } from './context.ts';
import { type Rollout, untouchedPositions } from './rollout.ts';

/**
 * Finds out whether an edit of the profiles has changed the node's content, or has frozen the node.
 *
 * @returns UNCHECKED if a secret is or was missing here, so that only the node's owner can tell
 * @throws the store's error
 */
export async function checkProfiles(
  site: RolloutSite,
  { operation, revision, hasFingerprints }: Rollout,
  fingerprint: string | undefined,
  record: NodeRecord | undefined,
): Promise<Comparison | 'UNCHECKED' | 'FROZEN'> {
  if (operation !== 'UPDATE' && operation !== 'REPROVISION') return 'PLANNED';
  const planned = parseFingerprint(fingerprint);
  if (operation === 'UPDATE' && revision === site.revision())
    return planned?.digest === frozen.digest ? 'FROZEN' : 'PLANNED';
  const isConfirmed = record?.state === 'CONFIRMED';
  const actual = isConfirmed ? await site.evaluator.fingerprint(record, false) : undefined;
  if (actual?.digest === frozen.digest) return 'FROZEN';
  if (operation === 'REPROVISION') return 'PLANNED';
  if (!hasFingerprints) return 'EDITED';
  // The owner refuses the update of a node that is not confirmed.
  if (planned && !isConfirmed) return 'PLANNED';
  if ([planned?.digest, actual?.digest].includes(withoutSecret.digest)) return 'UNCHECKED';
  return comparePlans(planned, actual);
}

/** Returns true if an edit has changed this node's content, so that its rollout must not run. @throws the store's error */
export async function isEdited(
  site: RolloutSite,
  rollout: Rollout,
  identity: string | undefined,
  fingerprint: string | undefined,
): Promise<boolean> {
  if (identity === undefined) return false;
  const [record] = fingerprint ? await site.records([identity]) : [];
  return (await checkProfiles(site, rollout, fingerprint, record)) === 'EDITED';
}

/** Like {@link isEdited}, for the first untouched node of a stored rollout. */
export async function hasEditedNextNode(site: RolloutSite, rollout: Rollout): Promise<boolean> {
  const next = untouchedPositions(rollout, 0, 1);
  const [identity] = await site.store.identities(rollout.id, next);
  const [fingerprint] = await site.store.fingerprints(rollout, next);
  return await isEdited(site, rollout, identity, fingerprint);
}

// Checks that a node of an update would still receive what was planned.

import { isPlanned, parseFingerprint } from '../../model/fingerprint.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { RolloutSite } from './context.js';
import type { Rollout } from './rollout.js';

/** Returns true if an edit of the profiles has changed the node's content, or may have. @throws the store's error */
export async function isEdited(
  site: RolloutSite,
  { operation, revision }: Pick<Rollout, 'operation' | 'revision'>,
  fingerprint: string | undefined,
  record: NodeRecord | undefined,
): Promise<boolean> {
  if (operation !== 'UPDATE' || revision === site.revision()) return false;
  const planned = parseFingerprint(fingerprint);
  // The owner refuses the update of any other node.
  if (planned && record?.state !== 'CONFIRMED') return false;
  const actual = planned && record && (await site.planner.fingerprint(record, false));
  return !(planned && actual && isPlanned(planned, actual));
}

/** Returns true only if the content is known to be the planned one. It may call the helper. @throws the store's error */
export async function isCertainlyPlanned(
  site: RolloutSite,
  { revision }: Rollout,
  fingerprint: string | undefined,
  record: NodeRecord,
): Promise<boolean> {
  const planned = parseFingerprint(fingerprint);
  if (planned?.digest === '') return false;
  const actual = await site.planner.fingerprint(record, planned !== undefined);
  if (!actual?.digest) return false;
  return planned === undefined ? revision === site.revision() : isPlanned(planned, actual);
}

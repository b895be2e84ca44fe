// Distinguishes an edit of the helper from a reply that never equals its dry run.

import { type Clock, sleep } from '../../../../shared/async/clock.js';
import { type Fingerprint, isPlanned } from '../../model/fingerprint.js';
import type { NodeRecord } from '../../model/node-record.js';
import type { Planner } from './planner.js';

/** Long enough for a timestamp to change. */
const repeatAfterMs = 1_000;

/**
 * Returns true if two new dry runs agree with each other, but not with the plan. A dry run may have placeholders for
 * what the helper allocates, and a reply with a timestamp or a random value cannot be compared at all.
 *
 * @throws the store's error
 */
export async function hasHelperChanged(
  planner: Pick<Planner, 'fingerprint'>,
  clock: Clock,
  record: NodeRecord,
  planned: Fingerprint,
): Promise<boolean> {
  const first = await planner.fingerprint(record, true);
  if (first === undefined || first.digest === '') return true;
  if (isPlanned(planned, first)) return false;
  await sleep(clock, repeatAfterMs);
  return isPlanned(first, (await planner.fingerprint(record, true)) ?? first);
}

// Distinguishes an edit of the helper from a reply that never equals its dry run.

import { type Clock, sleep } from '../../../../shared/async/clock.ts';
import { type Comparison, comparePlans, type Fingerprint } from '../../model/fingerprint.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { Evaluator } from './evaluator.ts';

/** Long enough for a timestamp to change. */
const repeatAfterMs = 1_000;

/**
 * Compares a new dry run with the plan, because a dry run may have placeholders for allocated values. A reply with a
 * timestamp or a random value cannot be compared, and counts as planned.
 *
 * @throws the store's error
 */
export async function recheckHelper(
  evaluator: Pick<Evaluator, 'fingerprint'>,
  clock: Clock,
  record: NodeRecord,
  planned: Fingerprint,
): Promise<Comparison> {
  const first = await evaluator.fingerprint(record, true);
  const comparison = first?.digest ? comparePlans(planned, first) : 'UNCERTAIN';
  if (comparison !== 'EDITED') return comparison;
  await sleep(clock, repeatAfterMs);
  const varies = comparePlans(first, await evaluator.fingerprint(record, true)) === 'EDITED';
  return varies ? 'PLANNED' : 'EDITED';
}

// Describes each failure reason in a few words.

import { fillIn } from '../../../shared/model/advice.ts';
import { findCause, recordFailures } from '../../../shared/model/causes.ts';

/** The reasons that a node record can have. */
export const recordReasons: readonly string[] = Object.keys(recordFailures);

/** Returns an empty string if the reason is empty or unknown to this version. */
export function describeReason(reason: string, exactCause?: string): string {
  return fillIn(findCause(reason, exactCause)?.meaning ?? '');
}

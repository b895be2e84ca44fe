// Describes each failure reason in a few words.

import { fillIn } from '../../../shared/model/advice.js';
import { findCause, recordFailures } from '../../../shared/model/causes.js';

/** The reasons that a node record can have. */
export const recordReasons: readonly string[] = Object.keys(recordFailures);

/** Returns an empty string if the reason is empty or unknown to this version. */
export function describeReason(reason: string, exactCause?: string): string {
  return fillIn(findCause(reason, exactCause)?.meaning ?? '');
}

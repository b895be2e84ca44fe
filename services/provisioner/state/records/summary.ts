// Summarises a record for subscribers, and notes in the record when that summary changes. All functions are pure.

import { isDeepStrictEqual } from 'node:util';
import { latestAddressOf, type NodeRecord } from '../../model/node-record.ts';
import type { NodeSummary } from '../../model/node-summary.ts';

export function summaryOf(record: NodeRecord): NodeSummary {
  const { state, reason, profile = '', revision = '', version, labels, certificates = [] } = record;
  return {
    state,
    reason,
    profile,
    revision,
    address: latestAddressOf(record),
    version,
    labels,
    certificates,
  };
}

/** Returns `after`, marked as unannounced if its summary differs from that of `before`. */
export function noteChange(before: NodeRecord | undefined, after: NodeRecord): NodeRecord {
  if (before === after) return after;
  if (before !== undefined && isDeepStrictEqual(summaryOf(before), summaryOf(after))) return after;
  const addressBefore = before === undefined ? '' : latestAddressOf(before);
  const hasMoved = addressBefore !== '' && addressBefore !== latestAddressOf(after);
  const previousAddress = after.unannounced?.previousAddress ?? (hasMoved ? addressBefore : undefined);
  return { ...after, unannounced: { previousAddress } };
}

/** Like {@link noteChange}, after a takeover. Events may have carried changes that were neither stored nor replayed. */
export function noteRecovery(stored: NodeRecord | undefined, recovered: NodeRecord): NodeRecord {
  const noted = noteChange(stored, recovered);
  const wasBehind = stored !== undefined && recovered.updatedAt > stored.updatedAt;
  return wasBehind && noted.unannounced === undefined ? { ...noted, unannounced: {} } : noted;
}

/** Returns the address that the node has left since its last ADDRESS_CHANGED, if any. */
export function formerAddressOf(record: NodeRecord): string | undefined {
  const previous = record.unannounced?.previousAddress;
  return previous === latestAddressOf(record) ? undefined : previous;
}

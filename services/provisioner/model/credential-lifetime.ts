// Rates a node's credentials by how much of their lifetime has passed.

import type { RunId } from '../../../shared/model/identity.js';
import type { NodeRecord, RecordedUpdate } from './node-record.js';

/** A renewal is due by two thirds of the lifetime, so it has had half of the remaining time by then. */
const expiringShare = 5 / 6;

/** Returns undefined if the credentials need no attention, or the node has none. */
export function credentialAlarm(record: NodeRecord, now: number): 'EXPIRED' | 'EXPIRING' | undefined {
  const expiresAt = record.credentialExpiresAt;
  if (expiresAt === undefined) return undefined;
  if (expiresAt <= now) return 'EXPIRED';
  const start = lifetimeStart(record);
  return now - start > (expiresAt - start) * expiringShare ? 'EXPIRING' : undefined;
}

function lifetimeStart({ firstSeenAt, confirmed, run, update, renewal, updatedBy }: NodeRecord): number {
  // The next attempt replaces a confirmed update or renewal in the record. Only its run ID then has its time.
  const isReplaced = updatedBy !== undefined && updatedBy !== update?.runId && updatedBy !== renewal?.runId;
  return Math.max(
    confirmed?.at ?? firstSeenAt,
    // The record has the expiry of a configuration before the node confirms it.
    run?.outcome === 'PROVISIONED' && run.configurationDigest ? (run.endedAt ?? 0) : 0,
    confirmedAt(update),
    confirmedAt(renewal),
    isReplaced ? createdAt(updatedBy) : 0,
  );
}

function confirmedAt(update: RecordedUpdate | undefined): number {
  return update?.state === 'CONFIRMED' ? update.since : 0;
}

/** A UUIDv7 starts with 48 bits of Unix milliseconds. */
function createdAt(runId: RunId): number {
  return Number.parseInt(runId.slice(0, 8) + runId.slice(9, 13), 16);
}

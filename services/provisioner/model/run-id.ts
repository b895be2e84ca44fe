// Dates run IDs, and marks them so that a site recognises its own runs even if a crash has lost their events.

import { createHmac } from 'node:crypto';
import { type Identity, newRunId, type RunId } from '../../../shared/model/identity.ts';

/** The mark replaces the last 40 bits of a UUIDv7. They are random, so the IDs stay ordered by time. */
const markLength = 10;

/** @param logId the event log's ID, which a cluster's members share and nodes never receive */
export function newMarkedRunId(logId: string, identity: Identity): RunId {
  return marked(logId, identity, newRunId());
}

/** Returns true if a provisioner with this event log created the ID for this node. */
export function isOwnRunId(logId: string, identity: Identity, runId: RunId): boolean {
  return marked(logId, identity, runId) === runId;
}

/** A UUIDv7 starts with 48 bits of Unix milliseconds. */
export function createdAt(runId: RunId): number {
  return Number.parseInt(runId.slice(0, 8) + runId.slice(9, 13), 16);
}

/** The mark is an HMAC of the identity and the rest of the ID, keyed with the log's ID. */
function marked(logId: string, identity: Identity, runId: RunId): RunId {
  const prefix = runId.slice(0, -markLength);
  const mark = createHmac('sha256', logId).update(`${identity} ${prefix}`).digest('hex');
  return (prefix + mark.slice(0, markLength)) as RunId;
}

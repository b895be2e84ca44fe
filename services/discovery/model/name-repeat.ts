// Recognises the repeats by which a configured node without enrolment protects its name. They cannot be slowed, so
// discovery holds the node's stream while it has room, which saves a connection for each.

import type { Reply, Report } from './announcement.ts';

/** At a longer interval, a stream's heartbeats and memory outweigh the connections. */
const maxIntervalMs = 60_000;

/** Returns true if the report is such a repeat, and the next one follows soon. */
export function isNameRepeat({ type, checkIn, sequence }: Report, { nextReportMs }: Reply): boolean {
  if (type !== 'PROVISIONED' || checkIn !== undefined) return false;
  return sequence > 1n && nextReportMs <= maxIntervalMs;
}

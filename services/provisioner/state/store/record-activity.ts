// Defines a record's activity: the few values that change while nothing happens to its node. Stores keep them apart from
// the record, so that a routine check-in does not rewrite it.

import { isDeepStrictEqual } from 'node:util';
import type { NodeRecord } from '../../model/node-record.ts';

/** A stored format. A value is null if the record lacks it. */
export type Activity = readonly [
  updatedAt: number,
  checkInAt: number | null,
  intervalMs: number | null,
  silenceMs: number | null,
];

export function activityOf({ updatedAt, checkIn, silence }: NodeRecord): Activity {
  return [updatedAt, checkIn?.at ?? null, checkIn?.intervalMs ?? null, silence?.ms ?? null];
}

/** Returns the record with a later activity. It neither adds nor removes a check-in or a silence. */
export function withActivity(record: NodeRecord, activity: Activity): NodeRecord {
  const [updatedAt, at, intervalMs, ms] = activity;
  const { checkIn, silence } = record;
  return {
    ...record,
    updatedAt,
    ...(checkIn && at !== null && { checkIn: { ...checkIn, at, intervalMs: intervalMs ?? undefined } }),
    ...(silence && ms !== null && { silence: { ...silence, ms } }),
  };
}

/**
 * Returns true if `before` and the activity of `after` add up to `after`. The start and the end of a silence do not, so
 * a release that ignores the activity never overestimates a silence.
 */
export function differsOnlyInActivity(before: NodeRecord, after: NodeRecord): boolean {
  const rebuilt = withActivity(before, activityOf(after));
  const keys = Object.keys({ ...before, ...after }) as (keyof NodeRecord)[];
  return keys.every((key) => rebuilt[key] === after[key] || isDeepStrictEqual(rebuilt[key], after[key]));
}

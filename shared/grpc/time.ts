// Converts between milliseconds and protobuf durations and timestamps. Never throws on out-of-range values.

import type { Duration } from '../gen/google/protobuf/duration.ts';

/** The maximum of google.protobuf.Duration: about 10,000 years. */
const maxDurationMs = 315_576_000_000_000;

/** The last moment that a protobuf Timestamp can hold. */
export const maxTimestampMs = Date.UTC(9999, 11, 31, 23, 59, 59);

/** The maximum time that a Date can represent. */
const maxDateMs = 8_640_000_000_000_000;

/** Converts possibly fractional milliseconds to a Duration. Clamps to the valid range; NaN becomes 0. */
export function toDuration(ms: number): Duration {
  const clamped = Number.isNaN(ms) ? 0 : Math.min(Math.max(ms, -maxDurationMs), maxDurationMs);
  const seconds = Math.trunc(clamped / 1000);
  const nanos = Math.round((clamped - seconds * 1000) * 1e6);
  if (Math.abs(nanos) < 1e9) return { seconds: BigInt(seconds), nanos };
  return { seconds: BigInt(seconds + Math.sign(nanos)), nanos: 0 };
}

/** Returns milliseconds, possibly fractional or negative, or 0 if the Duration is unset. */
export function fromDuration(duration: Duration | undefined): number {
  if (duration === undefined) return 0;
  return Number(duration.seconds) * 1000 + duration.nanos / 1e6;
}

/** Converts Unix milliseconds to a Date for generated code. Clamps to the valid range. */
export function toTimestamp(ms: number): Date {
  return new Date(Number.isNaN(ms) ? 0 : Math.min(Math.max(ms, -maxDateMs), maxDateMs));
}

/** Like `toTimestamp`, for a field that may be unset. */
export function optionalTimestamp(ms: number | undefined): Date | undefined {
  return ms === undefined ? undefined : toTimestamp(ms);
}

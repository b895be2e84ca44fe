// Formats durations and timestamps for display.

import { fromDuration } from '../../../shared/grpc/time.ts';
import type { View } from './view.ts';

type Span = Parameters<typeof fromDuration>[0];

const units = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
] as const;

/** Uses the two largest units (`4 min 12 s`, `3 d 2 h`), `1.2 s` below ten seconds, and `850 ms` below one. */
export function formatSpan(ms: number): string {
  if (ms < 0) return `-${formatSpan(-ms)}`;
  if (ms < 1_000) return `${Math.min(Math.round(ms), 999)} ms`;
  if (ms < 10_000) return `${Number((Math.floor(ms / 100) / 10).toFixed(1))} s`;
  const first = units.findIndex(([unit]) => ms >= unit);
  let remaining = ms;
  const parts = units.slice(first, first + 2).map(([unit, name]) => {
    const amount = Math.floor(remaining / unit);
    remaining -= amount * unit;
    return amount === 0 ? '' : `${amount} ${name}`;
  });
  return parts.filter((part) => part !== '').join(' ');
}

/** Uses only the largest unit (`4 min`, `3 d`), for narrow columns. */
export function formatRoughSpan(ms: number): string {
  const [unit, name] = units.find(([each]) => ms >= each) ?? [1_000, 's'];
  return `${Math.floor(Math.max(ms, 0) / unit)} ${name}`;
}

/** Returns `4 min` for a time in the past. Empty if unset. */
export function formatAge(date: Date | undefined, view: View): string {
  return date === undefined ? '' : formatRoughSpan(view.now - date.getTime());
}

/** Formats a protobuf Duration. Empty if unset. */
export function formatWireDuration(duration: Span): string {
  return duration === undefined ? '' : formatSpan(fromDuration(duration));
}

/** Returns `14:03:22`, or `2030-01-02 14:03:22` if the date is not today. */
export function formatClock(date: Date, view: View, withMs = false): string {
  const { day, time } = view.calendar(date.getTime());
  const ms = withMs ? `.${String(date.getUTCMilliseconds()).padStart(3, '0')}` : '';
  return day === view.calendar(view.now).day ? time + ms : `${day} ${time}${ms}`;
}

/** Returns `4 min 3 s ago, at 13:55:07` or `in 4 min 12 s, at 14:03:22`. Empty if unset. */
export function formatTime(date: Date | undefined, view: View): string {
  if (date === undefined) return '';
  const offsetMs = date.getTime() - view.now;
  const at = formatClock(date, view);
  if (Math.abs(offsetMs) < 1_000) return `now, at ${at}`;
  return offsetMs < 0 ? `${formatSpan(-offsetMs)} ago, at ${at}` : `in ${formatSpan(offsetMs)}, at ${at}`;
}

/** Returns `for 4 min 3 s, since 13:55:07`. Empty if unset. */
export function formatSince(date: Date | undefined, view: View): string {
  if (date === undefined) return '';
  return `for ${formatSpan(Math.max(view.now - date.getTime(), 0))}, since ${formatClock(date, view)}`;
}

/** Returns the unsigned time between now and the date, for table columns. Empty if unset. */
export function formatDistance(date: Date | undefined, view: View): string {
  return date === undefined ? '' : formatSpan(Math.abs(date.getTime() - view.now));
}

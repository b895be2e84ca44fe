// Formatting functions for the messages of findings and waits.

import { formatDuration } from '../../../../shared/config/durations.ts';

/** Formats Unix milliseconds to the second: `2030-01-01T00:00:00Z`. */
export function formatTimestamp(moment: number): string {
  return new Date(moment).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Rounds to seconds, or to minutes from one hour upwards. */
export function formatSpan(ms: number): string {
  if (ms < 1_000) return 'less than 1s';
  const unit = ms < 3_600_000 ? 1_000 : 60_000;
  return formatDuration(Math.round(ms / unit) * unit);
}

/** Prefixes non-empty text with a colon. */
export function colon(text = ''): string {
  return text === '' ? '' : `: ${text}`;
}

// A fixed view for rendering tests: noon UTC on 1 January 2030, without colour.

import { calendarOf } from '../../cli/presentation/text/calendar.ts';
import type { View } from '../../cli/presentation/text/view.ts';

export const noon = Date.UTC(2030, 0, 1, 12, 0, 0);

export const plainView: View = { now: noon, columns: undefined, colour: false, calendar: calendarOf('UTC') };

/** Returns the time `seconds` after noon. */
export function fromNoon(seconds: number): Date {
  return new Date(noon + seconds * 1000);
}

/** A title with a line break, an ANSI escape, a bidi mark and markup, and how a terminal view must print it. */
export const hostileTitle = {
  typed: 'a\n\u001b[2J\u202e<b>$&',
  shown: String.raw`a\u{a}\u{1b}[2J\u{202e}<b>$&`,
} as const;

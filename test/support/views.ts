// A fixed view for rendering tests: noon UTC on 1 January 2030, without colour.

import { calendarOf } from '../../cli/presentation/text/calendar.js';
import type { View } from '../../cli/presentation/text/view.js';

export const noon = Date.UTC(2030, 0, 1, 12, 0, 0);

export const plainView: View = { now: noon, columns: undefined, colour: false, calendar: calendarOf('UTC') };

/** Returns the time `seconds` after noon. */
export function fromNoon(seconds: number): Date {
  return new Date(noon + seconds * 1000);
}

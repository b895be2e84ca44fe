// The rendering context: current time, terminal width, colour and time zone. Formatters depend on nothing else.

import type { Terminal } from '../../terminal.ts';
import { type Calendar, calendarOf } from './calendar.ts';

export interface View {
  /** Unix milliseconds. */
  readonly now: number;
  /** The terminal width, or undefined for a pipe or file. */
  readonly columns: number | undefined;
  readonly colour: boolean;
  readonly calendar: Calendar;
}

/** Enables colour on a terminal, unless NO_COLOR is set or TERM is `dumb`. */
export function viewOf(terminal: Terminal): View {
  const { columns, env, timeZone } = terminal;
  const isDisabled = (env.NO_COLOR ?? '') !== '' || env.TERM === 'dumb';
  const colour = columns !== undefined && !isDisabled;
  return { now: terminal.now().getTime(), columns, colour, calendar: calendarOf(timeZone) };
}

// Parses the value of `slipway events --since`.

import { InvalidArgumentError } from 'commander';
import { DurationError, durationMs } from '../../../shared/config/durations.ts';
import { type Calendar, calendarOf } from '../../presentation/text/calendar.ts';
import type { Terminal } from '../../terminal.ts';

const timePattern =
  /^(?:(?<day>\d{4}-\d\d-\d\d)(?:[T ]|$))?(?:(?<minute>\d\d?:\d\d)(?<second>:\d\d(?:\.\d+)?)? ?(?<zone>Z|[+-]\d\d:?\d\d)?)?$/i;

const expected =
  'Expected an age such as 10m or 2h, or a time such as 14:30, 2030-01-02 or 2030-01-02T14:30:00Z.';

/** Accepts an age, a date, a time of day (the latest one that has passed) or both. The default zone is local. */
export function parseSince(typed: string, terminal: Pick<Terminal, 'now' | 'timeZone'>): Date {
  const text = typed.trim();
  const now = terminal.now().getTime();
  const { day, minute, second = ':00', zone } = timePattern.exec(text)?.groups ?? {};
  if (day === undefined && minute === undefined) return new Date(Math.max(0, now - ageMs(text)));
  const calendar = calendarOf(terminal.timeZone);
  const on = (date: string) => {
    const wallClock = `${date}T${(minute ?? '0:00').padStart(5, '0')}${second}`;
    const asUtc = Date.parse(`${wallClock}Z`);
    // Date.parse turns February 30 into a day in March.
    const isValid = !Number.isNaN(asUtc) && new Date(asUtc).toISOString().startsWith(date);
    if (!isValid) throw new InvalidArgumentError(expected);
    // The second lookup corrects the offset near a change of daylight saving time.
    if (zone === undefined) return asUtc - offsetMs(asUtc - offsetMs(asUtc, calendar), calendar);
    return Date.parse(wallClock + zone.toUpperCase());
  };
  let moment = on(day ?? calendar(now).day);
  if (day === undefined && moment > now) moment = on(calendar(now - durationMs('24h')).day);
  if (Number.isNaN(moment)) throw new InvalidArgumentError(expected);
  if (moment > now) throw new InvalidArgumentError('That time is in the future.');
  return new Date(moment);
}

function ageMs(text: string): number {
  try {
    const ms = durationMs(text);
    if (ms > 0) return ms;
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
  }
  throw new InvalidArgumentError(expected);
}

function offsetMs(moment: number, calendar: Calendar): number {
  const { day, time } = calendar(moment);
  return Date.parse(`${day.padStart(10, '0')}T${time}Z`) - Math.floor(moment / 1000) * 1000;
}

// Converts timestamps to a date and a time of day in one time zone.

export interface DayAndTime {
  /** `2030-01-02`. */
  readonly day: string;
  /** `14:03:22`. */
  readonly time: string;
}

/** Converts Unix milliseconds. */
export type Calendar = (moment: number) => DayAndTime;

/**
 * Reuse the result for all timestamps in one output: creating the formatter is slower than calling it.
 * Temporal is no substitute: it misreads values of `TZ` such as `JST-9` or a file's path, and throws on an empty one.
 *
 * @param timeZone an IANA name, or undefined for the system's zone
 */
export function calendarOf(timeZone: string | undefined): Calendar {
  const format = new Intl.DateTimeFormat('en-GB', {
    timeZone,
    year: 'numeric',
    month: '2-digit',
    day: '2-digit',
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
    hourCycle: 'h23',
  });
  return (moment) => {
    const parts = new Map(format.formatToParts(moment).map(({ type, value }) => [type, value]));
    const of = (type: Intl.DateTimeFormatPartTypes) => parts.get(type) ?? '';
    return {
      day: `${of('year')}-${of('month')}-${of('day')}`,
      time: `${of('hour')}:${of('minute')}:${of('second')}`,
    };
  };
}

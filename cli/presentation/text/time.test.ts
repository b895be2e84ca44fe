import { describe, expect, test } from 'vitest';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { calendarOf } from './calendar.ts';
import { formatClock, formatDistance, formatSince, formatSpan, formatTime } from './time.ts';

describe('durations', () => {
  test.each([
    [0, '0 ms'],
    [850, '850 ms'],
    [999.7, '999 ms'],
    [1_250, '1.2 s'],
    [9_999, '9.9 s'],
    [12_900, '12 s'],
    [252_000, '4 min 12 s'],
    [240_000, '4 min'],
    [7_509_000, '2 h 5 min'],
    [266_400_000, '3 d 2 h'],
    [-5_000, '-5 s'],
  ])('formats %d ms as %s', (ms, expected) => {
    expect(formatSpan(ms)).toBe(expected);
  });
});

describe('timestamps', () => {
  test('are shown as relative and absolute times', () => {
    expect(formatTime(fromNoon(252), plainView)).toBe('in 4 min 12 s, at 12:04:12');
    expect(formatTime(fromNoon(-243), plainView)).toBe('4 min 3 s ago, at 11:55:57');
    expect(formatTime(fromNoon(0.5), plainView)).toBe('now, at 12:00:00');
    expect(formatSince(fromNoon(-60), plainView)).toBe('for 1 min, since 11:59:00');
    expect(formatDistance(fromNoon(-60), plainView)).toBe('1 min');
  });

  test('include the date if it is not today', () => {
    expect(formatClock(fromNoon(86_400), plainView)).toBe('2030-01-02 12:00:00');
    expect(formatClock(fromNoon(0.25), plainView, true)).toBe('12:00:00.250');
  });

  test('use the time zone of the view', () => {
    const view = { ...plainView, calendar: calendarOf('Asia/Kolkata') };
    expect(formatClock(fromNoon(0), view)).toBe('17:30:00');
    expect(formatClock(fromNoon(-43_200), view)).toBe('05:30:00');
  });

  test('are empty if unset', () => {
    expect([
      formatTime(undefined, plainView),
      formatSince(undefined, plainView),
      formatDistance(undefined, plainView),
    ]).toEqual(['', '', '']);
  });
});

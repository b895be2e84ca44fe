import { expect, test } from 'vitest';
import { parseSince } from './since.ts';

const terminal = { now: () => new Date('2030-07-02T12:00:00Z'), timeZone: 'Europe/Berlin' };

test.each([
  ['90m', '2030-07-02T10:30:00Z'],
  ['2d', '2030-06-30T12:00:00Z'],
  ['9:05', '2030-07-02T07:05:00Z'],
  ['23:00:30', '2030-07-01T21:00:30Z'],
  ['2030-01-02', '2030-01-01T23:00:00Z'],
  ['2030-03-31 01:30', '2030-03-31T00:30:00Z'],
  ['2030-01-02T03:04:05.678Z', '2030-01-02T03:04:05.678Z'],
  ['2030-01-02T03:04-05:00', '2030-01-02T08:04:00Z'],
])('reads %s as %s', (text, expected) => {
  expect(parseSince(text, terminal)).toEqual(new Date(expected));
});

test.each(['', 'soon', '-5m', '25:00', '2030-02-30', '2031-01-01', '2030-01-02T03:04+99:99'])(
  'rejects %j',
  (text) => {
    expect(() => parseSince(text, terminal)).toThrow(/Expected an age|in the future/);
  },
);

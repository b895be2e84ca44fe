import { expect, test } from 'vitest';
import { UsageError } from '../command-line.ts';
import { checkFile, parseSoakOptions } from './options.ts';

test('defaults to eight hours at five nodes per second', () => {
  const options = { durationMs: 28_800_000, rate: 5, file: undefined, keep: false };
  expect(parseSoakOptions([])).toEqual(options);
});

test('accepts the duration in minutes or fractional hours', () => {
  expect(parseSoakOptions(['--minutes', '3', '--rate', '0.5'])).toMatchObject({
    durationMs: 180_000,
    rate: 0.5,
  });
  expect(parseSoakOptions(['--hours', '0.5'])).toMatchObject({ durationMs: 1_800_000 });
});

test('reports all invalid arguments together', () => {
  const args = ['--hours', '1', '--minutes', '0.5', '--rate', 'fast'];
  expect(() => parseSoakOptions(args)).toThrow(UsageError);
  expect(() => parseSoakOptions(args)).toThrow(
    [
      '--hours and --minutes cannot be used together',
      '--minutes 0.5: expected a number from 1 to 10080',
      '--rate fast: expected a number from 0.1 to 200',
    ].join('\n'),
  );
  expect(() => parseSoakOptions(['--days', '1'])).toThrow(UsageError);
});

test('returns no options for --help', () => {
  expect(parseSoakOptions(['--help'])).toBeUndefined();
});

test('rejects a sample file that is not writable', () => {
  expect(() => checkFile('/')).toThrow(UsageError);
  expect(() => checkFile('/')).toThrow('--file /: not writable: EISDIR');
  expect(() => checkFile('/nowhere/samples.jsonl')).toThrow('not writable: ENOENT');
});

test('reports an unknown option or a missing value in one line', () => {
  expect(() => parseSoakOptions(['--days', '1'])).toThrow(/^Unknown option '--days'$/);
  expect(() => parseSoakOptions(['--rate', '-1'])).toThrow(
    /^--rate: expected a value that does not begin with a dash$/,
  );
});

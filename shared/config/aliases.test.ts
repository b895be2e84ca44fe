import { expect, test } from 'vitest';
import { parseConfig } from './config-file.js';

test('resolves an anchor that is used many times, or defined again', () => {
  const { settings, warnings } = parseConfig(
    `a: &x 1\nb: &y [*x]\nc: [${Array(500).fill('*y')}]\nd: &x 2\ne: *x`,
    'f',
  );
  expect([settings.c, settings.e, warnings]).toEqual([Array(500).fill([1]), 2, []]);
});

test('rejects aliases that expand without bound', () => {
  const levels = Array.from({ length: 30 }, (_, at) => `k${at}: &a${at + 1} [*a${at}, *a${at}]`);
  expect(() => parseConfig(['k: &a0 []', ...levels].join('\n'), 'f')).toThrow('the limit of 1000000 values');
  expect(() => parseConfig('a: &x [*x]', 'f')).toThrow('inside its own anchor');
});

test.each(['&planted', '&planted rest', '#planted'])(
  'warns that %s loses text, without quoting it',
  (value) => {
    const { warnings } = parseConfig(`password: ${value}\nother: # a comment\n`, 'f');
    expect(warnings).toEqual([expect.stringMatching(/^f, line 1, (?!.*planted).*quote values/)]);
  },
);

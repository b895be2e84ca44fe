import { expect, test } from 'vitest';
import { parseConfig } from './config-file.ts';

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

test('gives no warning for a comment below an empty setting', () => {
  expect(parseConfig('paths:\n  #/etc/app\nother: 1\n', 'f').warnings).toEqual([]);
});

test('locates a value at its alias', () => {
  const file = parseConfig('a: &x abc\nb: &y { c: 1 }\nport: *x\nd: { <<: *y }\n', 'f', { merge: true });
  expect([file.lineOf(['port']), file.lineOf(['a']), file.settings.d]).toEqual([3, 1, { c: 1 }]);
});

test('rejects a long chain of aliases', () => {
  const chain = (length: number) =>
    ['k: &a0 { k: 1 }', ...Array.from({ length }, (_, at) => `k${at}: &a${at + 1} { <<: *a${at} }`)].join(
      '\n',
    );
  expect(parseConfig(chain(32), 'f', { merge: true }).settings.k31).toEqual({ k: 1 });
  expect(() => parseConfig(chain(33), 'f', { merge: true })).toThrow('the limit of 32 levels');
});

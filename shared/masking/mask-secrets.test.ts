import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { lastBytes } from '../text.ts';
import { maskFailure, withheldPrefix, withoutOutput } from './failure-message.ts';
import { maskSecrets } from './mask-secrets.ts';

const runs = { seed: 1, numRuns: 150 };

const base64 = (text: string) => Buffer.from(text).toString('base64');
const hex = (text: string) => Buffer.from(text).toString('hex');
const json = (text: string) => JSON.stringify(text).slice(1, -1);
const unicodeEscape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;

const encodings: Readonly<Record<string, (value: string) => string>> = {
  plain: (value) => value,
  'upper case': (value) => value.replace(/[a-z]/g, (letter) => letter.toUpperCase()),
  URL: encodeURIComponent,
  form: (value) => new URLSearchParams({ v: value }).toString().slice(2),
  JSON: json,
  'ASCII JSON': (value) => json(value).replace(/[^ -~]|[<>&]/g, unicodeEscape),
  'JSON in JSON': (value) => json(json(value)),
  'single quotes': (value) => value.replaceAll("'", "'\\''"),
  backslashes: (value) => value.replace(/[ -/:-@[-`{-~]/g, '\\$&'),
  HTML: (value) => value.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`),
  base64,
  base64url: (value) => Buffer.from(value).toString('base64url'),
  'wrapped base64': (value) => base64(value).replace(/.{5}(?=.)/g, '$&\n'),
  'base64 in a URL': (value) => encodeURIComponent(base64(value)),
  'URL in base64': (value) => base64(encodeURIComponent(value)),
  hex,
  'hex with colons': (value) => hex(value).replace(/..(?=.)/g, '$&:'),
};
const encoding = fc.constantFrom(...Object.keys(encodings));
const encode = (name: string, value: string) => encodings[name]?.(value) ?? value;

const unit = fc.constantFrom(...'ghjqwxzGQZ0189 \'"\\/%&$+=:@<é€😀');
const value = fc.string({ unit, minLength: 4, maxLength: 40 }).filter((each) => each === each.trim());

/** Returns what is left between the brackets, apart from masks and padding. */
const rest = (masked: string) => /\(\((.*)\)\)/s.exec(masked)?.[1]?.replaceAll(/\[secret\]|[=\n]|%3D/g, '');

test('masks a value in every encoding, and keeps the text around it', async () => {
  await fc.assert(
    fc.property(value, encoding, (secret, name) => {
      const masked = maskSecrets(`cannot use ((${encode(name, secret)})) today`, ['unrelated-value', secret]);
      expect(masked).toMatch(/^cannot use \(\(.*\)\) today$/s);
      expect(rest(masked)).toBe('');
    }),
    runs,
  );
});

test.each(['u', 'us', 'usr'])('masks the password of %s in a Basic header', async (user) => {
  await fc.assert(
    fc.property(value, (secret) => {
      const header = base64(`${user}:${secret}`);
      const left = rest(maskSecrets(`Basic ((${header}))`, [secret])) ?? header;
      expect(left).toBe(header.slice(0, Math.floor(((user.length + 1) * 4) / 3)));
    }),
    { ...runs, numRuns: 30 },
  );
});

test('leaves at most a few characters of a value that a size limit has cut', async () => {
  const long = fc.string({ unit: fc.constantFrom(...'ghjqwxz0189/"'), minLength: 12, maxLength: 30 });
  const name = fc.constantFrom('plain', 'URL', 'JSON', 'base64', 'hex');
  await fc.assert(
    fc.property(long, name, fc.integer({ min: 1, max: 60 }), (secret, each, length) => {
      const encoded = encode(each, secret);
      const tail = maskSecrets(`${lastBytes(encoded, length)} ~`, [secret]);
      const head = maskSecrets(`~ ${encoded.slice(0, length)}`, [secret]);
      // Two bytes, and a part of a third.
      for (const masked of [tail, head])
        expect(masked.replaceAll(/\[secret\]|[ ~=]/g, '').length).toBeLessThan(each === 'plain' ? 3 : 9);
    }),
    runs,
  );
});

test.each([
  ['pin 4821, or pin=4821x', '4821', 'pin [secret], or pin=[secret]x'],
  ['line 2: two-of-three, then more', 'first line\ntwo-of-three\n}\nmore', 'line 2: [secret], then [secret]'],
  ['wrong password hunter2hunter2', 'mysql://app:hunter2hunter2@db', 'wrong password [secret]'],
  ['the file has decoded-text', base64('decoded-text'), 'the file has [secret]'],
  [`Basic ${base64('user:42')} failed`, '42', 'Basic dXNlcj[secret]== failed'],
  ['nothing to hide: }', '{\n"a": "long-value"\n}', 'nothing to hide: }'],
  ['already [secret] here', 'secret', 'already [secret] here'],
])('masks %j', (text, secret, expected) => {
  expect(maskSecrets(text, [secret])).toBe(expected);
});

test('gives the same result for every digit, so that the position of a mask reveals nothing', () => {
  const message = 'services.db1.check exited with code 1\ntry 1 of 3 failed on port 5431';
  for (const digit of '0123456789')
    expect(maskFailure(message, [digit])).toBe(
      'services.db1.check exited with code 1\ntry [secret] of [secret] failed on port 5431',
    );
});

const rollback = [
  'rollback failed: services.app.activate timed out after 5m',
  'check failed',
  'before that: services.app.check did not pass within 1m30s; the last attempt exited with code 2',
  'no check',
  'services.app.activate printed:',
  'reloaded',
];

test("keeps the agent's own lines, in which a mask would reveal the word", () => {
  const expected = rollback.with(1, '[secret] failed').with(3, 'no [secret]');
  expect(maskFailure(rollback.join('\n'), ['check'])).toBe(expected.join('\n'));
});

const note = expect.stringContaining(withheldPrefix);

test('removes only the output, and adds no note if there is none', () => {
  expect(withoutOutput(rollback.join('\n')).split('\n')).toEqual([rollback[0], rollback[2], note]);
  expect(withoutOutput('cannot install the files')).toBe('cannot install the files');
});

test("removes a hook's line that starts like the summary before a failed rollback", () => {
  const summary = 'hooks.check exited with code 1';
  expect(withoutOutput(`${summary}\nbefore that: planted-value`).split('\n')).toEqual([summary, note]);
});

test('stays within the size limit of a report', () => {
  const masked = maskFailure(`hooks.check exited with code 1\n${'1 '.repeat(700)}end`, ['1']);
  expect(Buffer.byteLength(masked)).toBeLessThanOrEqual(2_048);
  expect(masked).toMatch(/^hooks.check exited with code 1\n.*end$/);
});

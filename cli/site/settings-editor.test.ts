import { expect, test } from 'vitest';
import { parseConfig } from '../../shared/config/config-file.ts';
import { SettingsEditor } from './settings-editor.ts';

const settingsOf = (editor: SettingsEditor) => parseConfig(String(editor), '/site/provisioner.yaml').settings;

test('returns the text unchanged if each value is already set', () => {
  const text = "hold:    '1m'   # ours\r\nfeatures: {  files: true }\r\n";
  const editor = new SettingsEditor(text);
  editor.copy('features.files', new SettingsEditor('features:\n  # unused\n  files: true'));
  editor.delete('helper');
  expect([String(editor), editor.changes]).toEqual([text, []]);
});

test.each(['\n', '\r\n'])('keeps comments and the line ending %j, and records each change', (eol) => {
  const text = (...lines: string[]) => [...lines, ''].join(eol);
  const editor = new SettingsEditor(
    text(
      '# above',
      'interval: 1m # beside',
      'features:',
      '  # gone',
      '  ed25519: true',
      '  # ours',
      '  pki: true',
    ),
  );
  editor.copy('interval', new SettingsEditor('a: 1\n# unused\ninterval: 10s'));
  editor.copy('features.jwt', new SettingsEditor('features:\n  # new\n  jwt: true'));
  editor.delete('features.ed25519');
  expect(String(editor)).toBe(
    text(
      '# above',
      'interval: 10s # beside',
      'features:',
      '  # ours',
      '  pki: true',
      '  # new',
      '  jwt: true',
    ),
  );
  expect(editor.changes).toEqual([
    { setting: 'interval', before: '1m', after: '10s' },
    { setting: 'features.jwt', before: undefined, after: true },
    { setting: 'features.ed25519', before: true, after: undefined },
  ]);
});

test.each([
  ['an anchor on the value', 'a: {b: &x 1}\nc: *x', { a: { b: 2 }, c: 1 }],
  ['an anchor on the map', 'a: &x {b: 1}\nc: *x', { a: { b: 2 }, c: { b: 1 } }],
  ['an alias as the value', 'c: &x 1\na: {b: *x}', { a: { b: 2 }, c: 1 }],
  ['an alias as the map', 'c: &x {b: 1, d: 3}\na: *x', { a: { b: 2, d: 3 }, c: { b: 1, d: 3 } }],
  [
    'an anchor that is defined twice',
    'a: {b: &x 1}\nc: *x\nd: &x 5\ne: *x',
    { a: { b: 2 }, c: 1, d: 5, e: 5 },
  ],
  ['JSON', '{"c": 1, "a": {"d": 3}}', { a: { b: 2, d: 3 }, c: 1 }],
  ['an empty map', 'a:\nc: 1', { a: { b: 2 }, c: 1 }],
  ['no map', 'c: 1', { a: { b: 2 }, c: 1 }],
])('changes only the named setting in a file with %s', (_, text, expected) => {
  const editor = new SettingsEditor(text);
  editor.copy('a.b', new SettingsEditor('a:\n  # comment\n  b: 2'));
  expect(settingsOf(editor)).toEqual(expected);
});

test('keeps the aliases of a deleted value, and leaves unrelated aliases as they are', () => {
  const editor = new SettingsEditor('a: &x [1]\nb: *x\nc: &y 2\nd: *y\n');
  editor.delete('a');
  expect(settingsOf(editor)).toEqual({ b: [1], c: 2, d: 2 });
  expect(String(editor)).toContain('d: *y');
});

test('moves a dotted key into its map with its comment, unless the map has that setting', () => {
  const editor = new SettingsEditor('tls: {ca: a}\nx: &x [b]\n# ours\ntls.roles.admin: *x\ntls.ca: c\n');
  editor.nest('tls.roles.admin');
  editor.nest('tls.ca');
  expect(settingsOf(editor)).toEqual({ tls: { ca: 'a', roles: { admin: ['b'] } }, x: ['b'], 'tls.ca': 'c' });
  expect(String(editor)).toContain('# ours');
});

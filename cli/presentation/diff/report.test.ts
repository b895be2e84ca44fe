import { expect, test } from 'vitest';
import type { Identity } from '../../../shared/model/identity.ts';
import { loaded, oneProfile } from '../../../test/support/profiles.ts';
import { compareNodes, reportText } from './report.ts';

const node = (name: string) => ({ identity: name as Identity, inventory: { factsJson: '' }, labels: {} });
const files = (...list: object[]) => oneProfile(`files: ${JSON.stringify(list)}`);
const file = (content: string) => files({ path: 'f', content });
const sources = { binary: Buffer.from([0, 255]), large: 'a\n'.repeat(2 ** 19 + 1) };
const setOf = async (yaml: string) => (await loaded(yaml, sources)).set;
const compare = async (old: string, next: string, names = ['n1']) =>
  compareNodes(await setOf(old), await setOf(next), names.map(node));
const text = async (old: string, next: string) => reportText(await compare(old, next));

test('groups nodes whose diffs differ only in context and line numbers', async () => {
  const template = (port: number) =>
    file(
      `{% if identity == "n2" %}x\n{% endif %}port ${port}\n{{ identity }}{% if identity == "n1" %}\n{% endif %}`,
    );
  expect(reportText(await compare(template(1), template(2), ['n1', 'n2']))).toBe(
    '2 nodes: n1, n2\n--- f\n+++ f\n@@ -1,2 +1,2 @@\n-port 1\n+port 2\n n1\n\n2 nodes changed, 0 unchanged\n',
  );
});

test('separates different changes, and lists the largest group first', async () => {
  const report = await compare(file('a'), file('{{ identity | slice: 0 }}'), ['a1', 'b1', 'c1', 'c2']);
  expect(report).toMatchObject({
    changed: 3,
    unchanged: 1,
    groups: [{ nodes: ['c1', 'c2'] }, { nodes: ['b1'] }],
  });
});

test.each([
  ['a missing last newline', file('a'), '-a\n+a\n\\ No newline at end of file\n'],
  [
    'attributes',
    files({ path: 'f', content: 'a\n', mode: '0600', owner: 'www' }),
    '+++ f\nmode (not set) -> 0600\nowner (not set) -> www\n\n',
  ],
  [
    'a removed file and an empty new one',
    files({ path: 'g', content: '' }),
    '--- f\n+++ /dev/null\n@@ -1,1 +0,0 @@\n-a\n--- /dev/null\n+++ g\n',
  ],
  ['a directory', `${file('a\n')}    directories: [{ path: d }]`, '--- /dev/null\n+++ d/\n'],
  ['a binary file', files({ path: 'f', source: 'binary' }), '\nbinary: 2 bytes (sha256 '],
  ['a large file', files({ path: 'f', source: 'large' }), '\ntoo large to show: '],
  ['a setting', oneProfile('configuration: { a: b }'), '+configuration.a: b\n'],
  [
    'a certificate',
    oneProfile('certificate: { directory: /tls }'),
    '+issue_certificate.tls.directory: /tls\n',
  ],
  ['an SSH certificate', oneProfile('ssh_host_certificate: {}'), '+issue_certificate.ssh: {}\n'],
  ['another profile', file('a\n').replace('name: p', 'name: q'), 'old: profile p\nnew: profile q\n\n'],
  ['a lost profile', file('a\n').replace('*', 'x'), 'new: no profile matches\n\n'],
  [
    'a refusal',
    oneProfile('refuse: sold', 'retry_after: 1h'),
    'new: profile p, refused: sold (retry after 1h)\n\n',
  ],
  ['a failing template', file('{{ facts.x }}'), 'new: failed: profiles.yaml, line 4: undefined variable'],
  ['escaped control characters', file('\u001b[2J\t\r\n'), '+\\u{1b}[2J\t\\u{d}\n'],
])('shows %s', async (_, next, expected) => {
  expect(await text(file('a\n'), next)).toContain(expected);
});

test('ignores the order of settings', async () => {
  const report = await compare(
    oneProfile('configuration: { a: 1, b: 2 }'),
    oneProfile('configuration: { b: 2, a: 1 }'),
  );
  expect(report).toMatchObject({ unchanged: 1, groups: [] });
});

test('does not count a node as unchanged if both versions fail', async () => {
  expect(await compare(file('a{{ facts.x }}'), file('b{{ facts.x }}'))).toMatchObject({
    failed: 1,
    unchanged: 0,
  });
});

test('reports a changed private key without showing it', async () => {
  const withKey = (key: string) => `${file('a')}    supplied_certificate: { key: ${key} }`;
  const report = await compare(withKey('SECRET1'), withKey('SECRET2'));
  expect(report.changed).toBe(1);
  expect(JSON.stringify(report)).not.toContain('SECRET');
});

test('lists nodes without a stored input', async () => {
  const set = await setOf(file('a'));
  expect(reportText(await compareNodes(set, set, [{ identity: 'n1', missingReason: 'NO_DELIVERY' }]))).toBe(
    '1 node: n1\nnot compared: no stored input (NO_DELIVERY)\n\n0 nodes changed, 0 unchanged, 1 not compared\n',
  );
});

test.each([
  { ms: 0, bytes: 2 ** 20 },
  { ms: 600_000, bytes: 0 },
])('fails beyond the limits %o', async (limits) => {
  const report = compareNodes(await setOf(file('a')), await setOf(file('b')), [node('n1')], limits);
  await expect(report).rejects.toMatchObject({ exitCode: 1 });
});

test('shows only the certificate that was removed from a list', async () => {
  const list = (...names: string[]) =>
    oneProfile(`certificates: [${names.map((name) => `{ bundle: ${name} }`)}]`);
  const changed = (await text(list('/a', '/b'), list('/b'))).match(/^[-+]issue.*/gm);
  expect(changed).toEqual(['-issue_certificate.certificates./a.bundle: /a']);
});

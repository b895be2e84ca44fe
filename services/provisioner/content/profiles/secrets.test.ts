import { symlinkSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { slipway } from '../../../../test/support/fakes/fake-terminal.ts';
import { loaded, oneProfile, replyFor, writeProfiles } from '../../../../test/support/profiles.ts';
import { configurationDigestOf } from '../../cycle/node-client/convert.ts';
import { configurationFrom } from '../../cycle/run/configuration.ts';
import { configurationRefusal } from '../../cycle/run/decision.ts';
import { supportOf } from '../../model/helper.ts';
import type { NodeDescription } from '../../model/node-agent.ts';
import { describeReadError, ProfileFiles } from './files.ts';
import { loadProfiles } from './load.ts';
import { ProfileHelper } from './profile-helper.ts';
import { withKeyedRevision } from './secrets/digests.ts';

const file = 'files: [{ path: f, content: "{{ secrets.pw }}" }]';
const yaml = (line = file) => `${oneProfile(line, 'secrets: [pw]')}secrets_dir: s\n`;
const load = (line = file, secret: string | Buffer = 'planted') =>
  loaded(yaml(line), { 's/pw': secret, 's/other': 'x' });

test.each(['ä\nb', 'ä\nb\n', '\ufeffä\r\nb\r\n\r\n', 'ä\rb\r', Buffer.from('\ufeffä\r\nb\r\n', 'utf16le')])(
  'reads a secret that was saved as %j',
  async (secret) => {
    expect(replyFor((await load(file, secret)).set)?.files[0]?.content.toString()).toBe('ä\nb');
  },
);

test.each([
  ['\n', 'is empty'],
  [Buffer.from('pä', 'latin1'), 'is not valid UTF-8'],
  ['ab\0', 'contains a control character'],
  ['{"data": "ENC[AES256_GCM,data:x]"}', 'is still encrypted'],
  ['x'.repeat(2 ** 20 + 1), 'cannot be used: it has 1048577 bytes'],
])('rejects an unusable secret: %#', async (secret, message) => {
  await expect(load(file, secret)).rejects.toThrow(`s/pw ${message}`);
});

test('warns about a space at the end', async () => {
  expect((await load(file, 'a \r\n')).warnings).toEqual([expect.stringContaining('white space')]);
});

test('marks the files that use a secret, and makes them private unless they have a mode', async () => {
  const { set } = await load(
    'files: [{ path: a, content: "{% assign s = secrets %}{{ s | json }}" }, { path: b, content: b }, { path: c, content: "{{ secrets.pw }}", mode: 0640 }]',
  );
  expect(replyFor(set)).toMatchObject({
    files: [{ mode: 0o600, content: Buffer.from('{"pw":"planted"}') }, { mode: undefined }, { mode: 0o640 }],
    secrets: { paths: ['a', 'c'], standardFiles: false },
  });
});

test.each([
  ['files: [{ path: f, content: "{{ secrets.other }}" }]', 'does not list it'],
  ['files: [{ path: f, source: s/pw }]', 'is in secrets_dir'],
  ['files: [{ path: "{{ secrets.pw }}", content: "" }]', 'would not stay private'],
  ['refuse: "{{ secrets.pw }}"', 'would not stay private'],
  ['configuration: { collectives: "{{ secrets.pw }}" }', 'would not stay private'],
  ['opa_policies: { a.rego: "{{ secrets.pw }}" }', 'would not stay private'],
])('rejects %s', async (line, message) => {
  await expect(load(line)).rejects.toThrow(message);
});

test('rejects secrets for a profile that only labels select, also from a part', async () => {
  const text = `parts: { a: { secrets: pw } }\n${oneProfile(file, 'include: a').replace('"*"', '"*", labels: { a: b }')}`;
  await expect(loaded(text)).rejects.toThrow('has secrets, but is selected only by facts or labels');
});

test.each([
  ['bound', undefined],
  [undefined, 'FEATURE_MISSING'],
])('a node with the enrolment %s fails with %s', async (enrolment, reason) => {
  const support = supportOf({ features: { ecKeys: true }, enrolment } as NodeDescription);
  expect(
    configurationRefusal(replyFor((await load()).set) ?? expect.fail(), support, undefined)?.reason,
  ).toBe(reason);
});

test('no visible digest lets a reader test a guess', async () => {
  const [{ set: one }, { set: other }] = [await load(file, 'a'), await load(file, 'b')];
  const keyed = (set: typeof one, key: string) => withKeyedRevision(set, new Secret(key)).revision;
  expect(one.revision).toBe(other.revision);
  expect(new Set([keyed(one, 'k'), keyed(one, 'k'), keyed(other, 'k'), keyed(one, 'l')]).size).toBe(3);
  const input = {
    reply: replyFor(one) ?? expect.fail(),
    credentials: undefined,
    csrSslDir: '',
    keyDirectory: '',
  };
  expect(configurationDigestOf(configurationFrom(input))).not.toBe(
    configurationDigestOf(configurationFrom(input)),
  );
});

test('a dry run masks a secret and the values that are derived from it', async () => {
  const { set } = await load('configuration: { a: "{{ secrets.pw | base64_encode }}" }');
  const helper = new ProfileHelper({
    profiles: { current: set },
    helper: undefined,
    labelsOf: () => ({}),
    clock: systemClock,
  });
  const { verdict } = await helper.dryRun(Buffer.from('{"identity": "n1"}'), new AbortController().signal);
  expect(verdict).toMatchObject({
    reply: { configuration: new Map([['a', '[secret pw | base64_encode]']]) },
  });
});

test('check and render need no secrets, but check finds one that is missing among others', async () => {
  const text = yaml('files: [{ path: f, content: "{{ secrets.pw }}", encoding: base64 }]');
  const [without, partial] = [writeProfiles(text), writeProfiles(text, { 's/other': 'x' })];
  const check = async (...args: string[]) => (await slipway(['profiles', 'check', '--strict', ...args])).code;
  expect([await check(without), await check(partial), await check(partial, '--no-secrets')]).toEqual([
    0, 2, 0,
  ]);
  expect((await slipway(['profiles', 'render', 'n1', '--profiles', without])).out).toContain('| [secret pw]');
});

test.each([
  ...[
    '{% if true %}{% endif }\nplanted {% if true %}',
    '{% if true }\nplanted %}',
    '{% for a }\nplanted %}',
    '{{ identity | append: "a" planted }}',
    '{{ planted }}',
    '{% planted %}',
    '{{ identity | planted }}',
    '{% cycle "planted": %}',
    '{{ facts[secrets.pw] }}',
    '{{ labels[data.cell] }}',
    '{{ rows | where: secrets.pw }}',
    '{{ rows | where_exp: "r", data.cell }}',
    '{{ secrets.pw | times: 2 }}',
    '{% assign s = "secrets" %}{{ [s].pw }}',
  ].map((content) => `files: [{ path: f, content: ${JSON.stringify(content)} }]`),
  'files: [{ path: f, content: a,planted }]',
  'configuration: { a: b,planted }',
  'files: planted',
  'certificate: { directory: a,planted }',
  'configuration: { a=planted: b }',
  'files: [{ path: f, template: "password planted\\n" }]',
  'files: [{ path: "{{ data.cell }}/", content: "" }]',
  'files: [{ path: f, mode: "{{ data.cell }}", content: "" }]',
  'certificate: { directory: t, names: "{{ data.cell }}" }',
])("the provisioner's error does not quote %s", async (line) => {
  const path = writeProfiles(`${yaml(line)}data: d`, { 's/pw': 'planted', d: 'identity,cell\nn1,planted !' });
  const error = await loadProfiles(new ProfileFiles(path), undefined, { isLogged: true })
    .then(({ set }) => replyFor(set))
    .catch((cause: unknown) => cause);
  expect(String(error)).toContain('profiles.yaml, line 4');
  expect(inspect(error, { depth: 9 })).not.toContain('planted');
});

test.each([
  ['{{ "user:" | append: secrets.pw }}', '[secret "user:" | append: pw]'],
  ['{{ identity | default: secrets.pw }} {{ labels.a | default: secrets.pw }}', 'n1 [secret pw]'],
  [
    '{% capture c %}1{{ secrets.pw }}{% endcapture %}{{ c }} {{ c | abs }}',
    '1[secret pw] [secret "1[secret pw]" | abs]',
  ],
])('masks only the secret in %s', async (content, expected) => {
  const { set } = await load(`files: [{ path: f, content: '${content}' }]`);
  expect(replyFor({ ...set, secrets: new Map() })?.files[0]?.content.toString()).toBe(expected);
});

test('rejects a source that is a link to a secret', async () => {
  const path = writeProfiles(yaml('files: [{ path: f, source: link }]'), { 's/pw': 'x' });
  symlinkSync('s/pw', join(path, '../link'));
  await expect(loadProfiles(new ProfileFiles(path))).rejects.toThrow('link is in secrets_dir');
});

test('warns about a group that the default mode shuts out', async () => {
  const { warnings } = await load(file.replace('path: f', 'path: f, group: app'));
  expect(warnings).toEqual([expect.stringContaining('set mode: 0640')]);
});

test.each([
  ['identity: "*.example.net", labels: { role: db }', 1],
  ['identity: [db-1, "*.example.net"], facts: { role: db }', 1],
  ['identity: "db-*.example.net", labels: { role: db }', 0],
  ['identity: "*.example.net", labels: { role: db }, extensions: { role: db }', 0],
  ['identity: "*.example.net"', 0],
])('warns if a node can choose the secrets of a whole domain: %s', async (match, count) => {
  const { warnings } = await loaded(yaml().replace('identity: "*"', match), { 's/pw': 'x' });
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining('any node of a domain')));
});

test('warns if secrets[identity] can select a secret that the profile shares', async () => {
  const own = '{ path: own, content: "{{ secrets[identity] }}" }';
  expect((await load(`files: [${own}]`)).warnings).toEqual([]);
  expect((await load(file.replace('[', `[${own}, `))).warnings).toEqual([
    expect.stringContaining('a node named pw'),
  ]);
});

test('names the user who cannot read a file, and the fix', () => {
  const { username, uid } = userInfo();
  expect(describeReadError(Object.assign(new Error(), { code: 'EACCES' }))).toContain(
    `is not readable by user ${username} (uid ${uid}); give that user read access`,
  );
});

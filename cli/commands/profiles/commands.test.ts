import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway } from '../../../test/support/fakes/fake-terminal.ts';
import { oneProfile, writeProfiles } from '../../../test/support/profiles.ts';

const risky = oneProfile('ssh_host_certificate: true', 'upgrade: 2');

test('profiles check prints warnings, and fails on them only with --strict', async () => {
  const file = writeProfiles(risky);
  expect(await slipway(['profiles', 'check', file])).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^ok: 1 profile, 0 data rows, revision \w{8}\n$/),
    err: expect.stringMatching(/^warning: profiles.yaml, line 2: the profile p issues certificates/),
  });
  const { code, out } = await slipway(['profiles', 'check', file, '--strict', '--json']);
  expect([code, JSON.parse(out).ok]).toEqual([2, false]);
});

test.each([
  ['/run/app/secret', 1],
  ['/var/run/app/{{ identity }}', 1],
  ['{{ vars.app.dir }}/secret', 1],
  ['/runner/secret', 0],
  ['run/secret', 0],
])('profiles check --strict passes %s with %d notes', async (path, count) => {
  const file = writeProfiles(
    oneProfile('vars: { app: { dir: /run/app } }', `files: [{ path: "${path}", content: a }]`),
  );
  const { code, err } = await slipway(['profiles', 'check', file, '--strict']);
  expect(code).toBe(0);
  expect(err.match(/^note: profiles.yaml, line 5: .* a reboot removes it/gm) ?? []).toHaveLength(count);
  const { notes = [] } = JSON.parse((await slipway(['profiles', 'check', file, '--json'])).out);
  expect(notes).toHaveLength(count);
});

test('profiles check --strict passes a tag that cuts a continued line, with a note whose advice works', async () => {
  const profile = oneProfile(
    'vars: { v: false }',
    'files: [{ path: a, template: t }, { path: b, template: t }]',
  );
  const template = 'server \\\n{% if vars.v %}\n  -v \\\n{% endif %}\n  --listen\n';
  const { code, err } = await slipway([
    'profiles',
    'check',
    writeProfiles(profile, { t: template }),
    '--strict',
  ]);
  expect([code, err.match(/^note: .*?:/gm)]).toEqual([0, ['note: t, line 2:', 'note: t, line 4:']]);
  const corrected = writeProfiles(profile, { t: template.replaceAll('{%', '{%-') });
  expect((await slipway(['profiles', 'check', corrected])).err).toBe('');
  const { out } = await slipway(['profiles', 'render', 'n1', '--profiles', corrected]);
  expect(out).toContain('| server \\\n  |   --listen\n');
});

test('profiles check exits with 2 for an invalid or missing file', async () => {
  const file = writeProfiles(oneProfile('defr: a'));
  expect(await slipway(['profiles', 'check', file])).toMatchObject({
    code: 2,
    err: expect.stringContaining('line 4'),
  });
  const { code, out } = await slipway(['profiles', 'check', `${file}.gone`, '--json']);
  expect([code, JSON.parse(out).problems]).toEqual([
    2,
    [{ path: '', message: `${file}.gone does not exist` }],
  ]);
});

test('profiles render can give the node a TPM', async () => {
  const file = writeProfiles('profiles: [{ name: p, match: { tpm: { certified: true } }, defer: later }]');
  const render = (...flags: string[]) => slipway(['profiles', 'render', 'n1', '--profiles', file, ...flags]);
  expect((await render('--tpm', 'ab', '--tpm-certified')).code).toBe(0);
  expect((await render('--tpm', 'ab')).code).toBe(3);
});

test('config check needs profiles or a helper, and checks the profiles against the features', async () => {
  const check = (yaml: string, setting: string) => {
    const settings = `tls: {mode: insecure}\nfeatures: {jwt: false}\ndiscovery: [d:1]\ndata_dir: data\n${setting}`;
    return slipway([
      'config',
      'check',
      'provisioner',
      join(writeProfiles(yaml, { settings }), '../settings'),
    ]);
  };
  const { code, err } = await check(risky, 'profiles: profiles.yaml');
  expect(code).toBe(0);
  expect(err).toMatch(/a name that the node chooses.*\n.*ssh_ca_key is not set\n.*features.upgrades is off/);
  expect(await check(oneProfile(), 'profiles: profiles.yaml')).toMatchObject({
    code: 2,
    err: expect.stringContaining('profiles: profiles.yaml, line 2'),
  });
  expect((await check(risky, '')).err).toContain(
    'helper: is required: expected a command, unless profiles is set',
  );
});

test('profiles render takes node data from flags and files, and hides a private key', async () => {
  const content = '{{ facts.os.name }} {{ facts.os.major }} {{ labels.l }} {{ extensions.e }}';
  const yaml = oneProfile(
    `files: [{ path: f, content: "${content}" }]`,
    'supplied_certificate: { key: SECRET }',
  );
  const file = writeProfiles(yaml, { facts: '\ufeff{"os": {"name": "a", "major": 12}}' });
  const node = [
    '--facts',
    join(file, '../facts'),
    '--fact',
    'os.name=b',
    '--label',
    'l=c',
    '--extensions',
    '{"e":1}',
  ];
  const { code, out } = await slipway(['profiles', 'render', 'N1', '--profiles', file, '--json', ...node]);
  expect(code).toBe(0);
  expect(JSON.parse(out)).toEqual({
    identity: 'n1',
    profile: 'p',
    revision: expect.any(String),
    reply: { files: [{ path: 'f', content: 'b 12 c 1' }], key: '(not shown)' },
  });
});

test('profiles render escapes text, and has an exit code for a failure and for no match', async () => {
  const yaml = oneProfile('files: [{ path: f, content: "{{ facts.x }}\\n", mode: 0640 }]').replace(
    '"*"',
    'n1',
  );
  const render = (...args: string[]) =>
    slipway(['profiles', 'render', '--profiles', writeProfiles(yaml), ...args]);
  expect((await render('n1', '--fact', 'x=a\u202eb')).out).toContain(
    'file f (6 bytes, mode 0640)\n  | a\\u{202e}b\n',
  );
  expect(await render('n1')).toMatchObject({
    code: 1,
    err: expect.stringContaining('line 4: undefined variable'),
  });
  expect((await render('n2')).code).toBe(3);
  expect((await render('n 2')).code).toBe(2);
  expect((await render('n1', '--facts', '{')).code).toBe(2);
});

test('a secret without a file may be stored, but only if the profiles are published', async () => {
  const yaml = oneProfile('secrets: [a, b]', 'configuration: { k: "{{ secrets.a }}{{ secrets.b }}" }');
  const file = writeProfiles(`secrets_dir: secrets\n${yaml}`, { 'secrets/a': 'value' });
  expect(await slipway(['profiles', 'check', file])).toMatchObject({ code: 2 });
  expect(await slipway(['profiles', 'check', file, '--publish'])).toMatchObject({
    code: 0,
    err: expect.stringContaining('these secrets were not read: b\n'),
  });
});

test('only profiles that are not published need secrets_dir', async () => {
  const yaml = oneProfile('secrets: [pw]', 'configuration: { k: "{{ secrets.pw }}" }');
  const settings =
    'tls: {mode: insecure}\nfeatures: {jwt: false}\ndiscovery: [d:1]\ndata_dir: data\nprofiles: profiles.yaml';
  const file = writeProfiles(yaml, { settings });
  const accepted = [
    ['check', file, '--publish'],
    ['check', writeProfiles(yaml, { 'provisioner.yaml': 'publish: true' })],
    ['render', 'n1', '--profiles', file],
    ['diff', file, file, '--node', 'n1'],
  ];
  for (const args of accepted)
    expect(await slipway(['profiles', ...args])).toMatchObject({
      code: 0,
      err: expect.not.stringContaining('secrets_dir'),
    });
  expect(await slipway(['profiles', 'check', file])).toMatchObject({
    code: 2,
    err: expect.stringContaining('check them with --publish'),
  });
  expect(await slipway(['config', 'check', 'provisioner', join(file, '../settings')])).toMatchObject({
    code: 2,
    err: expect.stringContaining('set secrets_dir in this file'),
  });
});

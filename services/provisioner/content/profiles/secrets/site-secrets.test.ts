import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { systemClock } from '../../../../../shared/async/clock.ts';
import type { Identity } from '../../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../../shared/telemetry/logger.ts';
import { Secret } from '../../../../../shared/trust/secret.ts';
import { oneProfile, replyFor, writeProfiles } from '../../../../../test/support/profiles.ts';
import type { HelperInput } from '../../../model/helper.ts';
import { ProfileError } from '../../../model/profile.ts';
import { ProfileFiles, readBounded } from '../files.ts';
import { loadProfiles } from '../load.ts';
import { ProfileHelper } from '../profile-helper.ts';
import { ProfileSource } from '../profile-source.ts';
import { SiteSecrets } from './site-secrets.ts';
import { filesPerPoll } from './watched-directory.ts';

const features = { jwt: true, ed25519: true, upgrades: true, nodeCa: true, sshCa: true };
const yamlOf = (content = '{{ secrets.pw }}', names = 'pw') =>
  `${oneProfile(`secrets: [${names}]`, `files: [{ path: f, content: '${content}' }]`)}secrets_dir: s\n`;

async function open(secrets: Record<string, string>, yaml = yamlOf()) {
  const path = writeProfiles(yaml);
  const at = (name: string) => join(dirname(path), 's', name);
  const write = (name: string, text: string) => {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), text);
  };
  for (const [name, text] of Object.entries(secrets)) write(name, text);
  const log = silentLogger();
  const source = await ProfileSource.open(path, { features, clock: systemClock, log });
  await source.useDigestKey(async () => new Secret('key'));
  /** Returns the node's content, or the reason why it has none. */
  const contentOf = (identity = 'n1') => {
    try {
      return replyFor(source.current, { identity })?.files[0]?.content.toString();
    } catch (error) {
      if (error instanceof ProfileError) return error.reason;
      throw error;
    }
  };
  const settle = async () => {
    await source.poll();
    await source.poll();
  };
  return { source, log, path, at, write, contentOf, settle };
}

test('starts without secrets_dir, and continues when the file appears', async () => {
  const { source, write, contentOf, settle } = await open({});
  const changed = vi.fn();
  source.onChange(changed);
  expect([contentOf(), source.status.problem]).toEqual(['SECRET_MISSING', '']);
  expect(source.secretProblems).toEqual([
    { name: 'pw', message: expect.stringMatching(/s\/pw does not exist/) },
  ]);
  write('pw', 'ne');
  await source.poll();
  expect(contentOf()).toBe('SECRET_MISSING');
  write('pw', 'new');
  await settle();
  expect([contentOf(), source.secretProblems, changed.mock.calls.length]).toEqual(['new', [], 1]);
});

test.each([undefined, '\n', '<no value>', '$ANSIBLE_VAULT;1.1'])(
  'withdraws the old value if the file becomes %j',
  async (text) => {
    const { source, at, write, contentOf, settle } = await open({ pw: 'old' });
    if (text === undefined) rmSync(at('pw'));
    else write('pw', text);
    await settle();
    expect([contentOf(), source.secretProblems.length]).toEqual(['SECRET_MISSING', 1]);
  },
);

test.each([
  '{{ secrets.pw | default: "x" }}',
  '{% if secrets.pw %}x{% endif %}',
  '{{ secrets | json }}',
  '{% for pair in secrets %}x{% endfor %}',
  '{% assign s = secrets %}{{ "a" | split: "," | where_exp: "x", "s.pw" | size }}',
])('gives no substitute for a missing secret in %s', async (content) => {
  expect((await open({}, yamlOf(content))).contentOf()).toBe('SECRET_MISSING');
});

test('fails only the nodes whose templates use the missing secret', async () => {
  const { contentOf } = await open({ n1: 'one' }, yamlOf('{{ secrets[identity] }}', 'n1, n2'));
  expect([contentOf('n1'), contentOf('n2')]).toEqual(['one', 'SECRET_MISSING']);
});

test('loads an edit while a secret is missing, and a secret while an edit is invalid', async () => {
  const { source, path, write, contentOf, settle } = await open({ pw: 'a' }, yamlOf(undefined, 'pw, late'));
  writeFileSync(path, yamlOf('{{ secrets.pw }}!', 'pw, late'));
  await settle();
  expect(contentOf()).toBe('a!');
  writeFileSync(path, 'profiles: [');
  write('pw', 'bb');
  await settle();
  expect([contentOf(), source.status.problem !== '']).toEqual(['bb!', true]);
});

test('does not load the profiles again for a changed secret', async () => {
  const { source, write, settle } = await open({ pw: 'a' });
  await settle();
  const before = source.current;
  write('pw', 'bb');
  await settle();
  expect(source.current.revision).not.toBe(before.revision);
  expect(source.current.profiles).toBe(before.profiles);
});

test('logs that only the secrets have changed', async () => {
  const { log, write, settle } = await open({ pw: 'a' });
  const info = vi.spyOn(log, 'info');
  write('pw', 'bb');
  await settle();
  expect(info.mock.lastCall?.[1]).toBe('the secrets have changed; revision 4d0d48a1 is in use');
});

test('has the revision that release 0.4.0 computes', async () => {
  expect((await open({ pw: 'a' })).source.current.revision).toBe('4d0d48a1c4523990-f63ac486');
});

test('counts every secret as missing if there is no directory', async () => {
  expect((await SiteSecrets.read(undefined, ['a'])).problems).toEqual([
    { name: 'a', message: expect.any(String) },
  ]);
});

test('gives each node only its own file', async () => {
  const secrets = {
    'pw/n1': 'one',
    'pw/n2': '',
    'pw/N3': 'x',
    'pw/n1.bak': 'x',
    'pw/..data/n4': 'x',
    'pw/n5/n5': 'x',
    shared: 'x',
  };
  const { source, contentOf } = await open(secrets, yamlOf(undefined, 'pw, shared'));
  const others = [
    'n2',
    'n3',
    'n1.bak',
    'n4',
    'n5',
    'pw',
    'shared',
    '.',
    '..',
    '..data',
    '../shared',
    'constructor',
  ];
  expect(contentOf('n1')).toBe('one');
  expect(others.map((identity) => contentOf(identity))).toEqual(others.map(() => 'SECRET_MISSING'));
  expect(source.secretProblems).toEqual([
    { name: 'pw', message: expect.stringMatching(/n2 is empty \(1 other file/) },
  ]);
});

test("follows the addition, replacement and removal of a node's file", async () => {
  const { source, at, write, contentOf, settle } = await open({ 'pw/n1': 'one', 'pw/n2': 'two' });
  const revisions = new Set([source.current.revision]);
  const after = async (change: () => void) => {
    change();
    await settle();
    revisions.add(source.current.revision);
    return ['n1', 'n2', 'n3'].map((identity) => contentOf(identity));
  };
  expect(await after(() => write('pw/n3', 'three'))).toEqual(['one', 'two', 'three']);
  expect(await after(() => write('pw/n1', 'first'))).toEqual(['first', 'two', 'three']);
  expect(await after(() => rmSync(at('pw/n2')))).toEqual(['first', 'SECRET_MISSING', 'three']);
  expect([revisions.size, source.secretProblems]).toEqual([4, []]);
});

test('follows a swapped directory, as in a Kubernetes volume', async () => {
  const { at, contentOf, settle } = await open({ 'v1/pw/n1': 'one', 'v2/pw/n1': 'two' });
  symlinkSync('v1', at('..data'));
  symlinkSync('..data/pw', at('pw'));
  await settle();
  expect(contentOf()).toBe('one');
  symlinkSync('v2', at('next'));
  renameSync(at('next'), at('..data'));
  await settle();
  expect(contentOf()).toBe('two');
});

test('accepts a directory in place of a file, but does not share a file that replaces a directory', async () => {
  const { source, at, write, contentOf, settle } = await open({ pw: 'shared' });
  rmSync(at('pw'));
  write('pw/n1', 'one');
  await settle();
  expect([contentOf('n1'), contentOf('n2')]).toEqual(['one', 'SECRET_MISSING']);
  rmSync(at('pw'), { recursive: true });
  write('pw', 'one');
  await settle();
  expect([contentOf('n2'), source.secretProblems[0]?.message]).toEqual([
    'SECRET_MISSING',
    expect.stringContaining('was a directory'),
  ]);
});

test("checks a node's file before it is used, although its turn in a large directory has not come", async () => {
  const files = Array.from({ length: 4 * filesPerPoll }, (_, index) => [`pw/n${index}`, 'old']);
  const { source, write, contentOf, settle } = await open(Object.fromEntries(files));
  write('pw/n1', 'newer');
  await source.poll();
  expect(contentOf()).toBe('old');
  // The clock stands still, so that the wait cannot expire on a busy machine.
  const monotonic = vi.spyOn(systemClock, 'monotonic').mockReturnValue(0);
  const helper = new ProfileHelper({
    profiles: source,
    helper: undefined,
    labelsOf: () => ({}),
    clock: systemClock,
  });
  const input = { identity: 'n1' as Identity, inventory: { factsJson: '{}' } } as HelperInput;
  const asked = helper.ask(input, new AbortController().signal).finally(() => monotonic.mockRestore());
  await settle();
  await settle();
  expect((await asked).files[0]?.content.toString()).toBe('newer');
});

test('lets members compare the values that both have', async () => {
  const yaml = yamlOf(undefined, 'pw, shared');
  const all = { 'pw/n1': 'one', 'pw/n2': 'two', shared: 'x' };
  const ours = (await open(all, yaml)).source.secretDigests();
  const differs = async (secrets: Record<string, string>) => {
    const theirs = (await open(secrets, yaml)).source.secretDigests();
    return Object.keys(theirs).some((name) => name in ours && ours[name] !== theirs[name]);
  };
  expect([await differs(all), await differs({}), await differs({ 'pw/n1': 'one' })]).toEqual([
    false,
    false,
    false,
  ]);
  expect([
    await differs({ shared: 'y' }),
    await differs({ 'pw/n1': 'other' }),
    await differs({ pw: 'one' }),
  ]).toEqual([true, true, true]);
});

test("a check reads each node's file through the reader, and reports the unusable ones", async () => {
  const path = writeProfiles(yamlOf(), { 's/pw/n1': '', 's/pw/n2': 'x' });
  const read: string[] = [];
  // As on the host of a container, the reader opens other paths than it is given.
  const files = new ProfileFiles('/container/profiles.yaml', (name, limit) => {
    read.push(name);
    return readBounded(name.replace('/container', dirname(path)), limit);
  });
  await expect(loadProfiles(files)).rejects.toThrow('s/pw/n1 is empty');
  expect(read).toContain('/container/s/pw/n2');
});

test('a check warns about a name in upper case, and rejects a directory without a usable name', async () => {
  const check = (others: Record<string, string>) =>
    loadProfiles(new ProfileFiles(writeProfiles(yamlOf(), others)));
  expect((await check({ 's/pw/n1': 'x', 's/pw/N2': 'x' })).warnings).toEqual([
    expect.stringContaining('s/pw/N2 is ignored'),
  ]);
  await expect(check({ 's/pw/N2': 'x' })).rejects.toThrow('without a file for any node');
});

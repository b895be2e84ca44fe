import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { ProfileSource } from '../../content/profiles/profile-source.ts';
import { problemOf, valueFor } from '../../content/profiles/secret-values.ts';
import { keyIdOf } from '../../content/profiles/secrets/cipher.ts';
import { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { storedDigestKey } from '../deliveries/digest-key.ts';
import { PublishedOrigin } from '../revisions/published-origin.ts';
import { RevisionStore } from '../revisions/revision-store.ts';
import { KeyProbe } from './key-probe.ts';
import { maxStoredSecrets, SecretCommands } from './secret-commands.ts';

const profiles = `profiles:
  - { name: db, match: { identity: "db-*" }, secrets: [pw], files: [{ path: a, content: "{{ secrets.pw }}" }] }
  - { name: web, match: { identity: "web-*" }, files: [{ path: a, content: a }] }`;
const siteKey = 'k'.repeat(32);
const otherKey = 'x'.repeat(32);

/** Opens a member with the real store and profile source. */
async function open({ keyedStore = new MemoryKeyedStore(), key = siteKey } = {}) {
  const store = new RevisionStore(keyedStore);
  const bundle = { profilesFile: 'p.yaml', files: [{ path: 'p.yaml', content: Buffer.from(profiles) }] };
  await store.publish(
    await store.history(),
    bundle,
    { id: 'a', by: 'eve', at: 1, commit: '', isUndo: false },
    'log',
  );
  const records = new Map<string, object>();
  const fileKey = key === '' ? undefined : new Secret(key);
  const secrets = new SecretStore(keyedStore, fileKey, () => 'log');
  const keyFile = join(temporaryDirectory(), 'digest.key');
  writeFileSync(keyFile, `${key}\n`);
  const parts = {
    keyFile,
    keyProbe: new KeyProbe({ path: fileKey && keyFile, key: fileKey, secrets, log: silentLogger() }),
    store,
    keyedStore,
    secrets,
    features: { jwt: true, ed25519: true, upgrades: false, nodeCa: true, sshCa: true },
    secretsDirectory: temporaryDirectory(),
    peers: { describeSecretObstacles: vi.fn(async (): Promise<string[]> => []) },
    nodes: { list: async ({ identities }: never) => [records.get(identities[0])].filter(Boolean) as never },
    planner: { evaluate: async (record: { next?: string }) => ({ profile: record.next }) } as never,
    events: new RecordingSink(),
    logId: () => 'log',
    clock: systemClock,
    log: silentLogger(),
  };
  const source = await ProfileSource.from(new PublishedOrigin(parts), parts);
  await source.useDigestKey(async () => new Secret(siteKey));
  onTestFinished(() => source.close());
  const commands = new SecretCommands({ ...parts, profiles: source });
  return {
    ...parts,
    records,
    source,
    commands,
    set: (value: string, node?: string, name = 'pw') =>
      commands.set({ name, node: node as never }, new Secret(value), 'eve'),
    remove: (options = {}) => commands.delete({ name: 'pw', all: false, force: false, ...options }, 'eve'),
    /** Returns the node's value, or why it has none. */
    async valueOf(node = 'db-1') {
      await source.refresh();
      const value = valueFor(source.current.secrets.get('pw'), node);
      return value instanceof Secret ? value.reveal() : problemOf(value);
    },
  };
}

test('another member follows each change, and computes the same revision', async () => {
  const site = await open();
  const other = await open(site);
  expect(await site.set('one')).toMatchObject({ replaced: false, profiles: ['db'] });
  expect(await other.valueOf()).toBe('one');
  const { revision } = other.source.current;

  expect(await site.set('zwei ü\n2')).toMatchObject({ replaced: true });
  expect(await other.valueOf()).toBe('zwei ü\n2');
  expect(other.source.current.revision).not.toBe(revision);
  expect(other.source.current.revision).toBe(site.source.current.revision);

  await site.remove({ force: true });
  expect(await other.valueOf()).toContain('has not stored it');
  expect(await site.keyedStore.count('secrets')).toBe(0);
  expect(site.events.events.map(({ type }) => type)).toEqual(['SECRET_SET', 'SECRET_SET', 'SECRET_DELETED']);
});

test('gives each node only its own value, and never mixes those with a shared one', async () => {
  const site = await open();
  await site.set('one', 'db-1');
  await site.set('two', 'db-2');
  expect(await site.valueOf('db-2')).toBe('two');
  expect(await site.valueOf('db-3')).toBe('no value is stored for db-3');
  await expect(site.set('all')).rejects.toMatchObject({ reason: 'SECRET_CONFLICT' });
  await expect(site.remove({ force: true })).rejects.toMatchObject({ reason: 'SECRET_CONFLICT' });

  // As if another admin had passed the check at the same moment.
  await site.secrets.set({ name: 'pw' }, new Secret('all'), { by: 'ann', at: 0 });
  expect(await site.valueOf('db-3')).toContain('both for all nodes and for single nodes');

  expect(await site.remove({ all: true, force: true })).toMatchObject({ deleted: 3 });
  await site.set('all');
  await expect(site.set('one', 'db-1')).rejects.toMatchObject({ reason: 'SECRET_CONFLICT' });
});

test('stores neither the value, nor its length, nor a key with which to test a guess', async () => {
  const site = await open();
  await storedDigestKey(site.keyedStore);
  await site.set('hunter2', 'db-1');
  await site.set('hunter2', 'db-2');
  await site.set('a much longer password', 'db-3');
  const sealed = (await site.keyedStore.list('secrets', '', 10)).map(({ value }) => Object(value).sealed);
  expect(new Set(sealed).size).toBe(3);
  expect(new Set(sealed.map((text) => text.length)).size).toBe(1);
  expect(Buffer.from(sealed[0], 'base64').includes('hunter2')).toBe(false);
  expect(await site.keyedStore.get('site', 'digest-key')).toBeUndefined();
});

test.for([
  ['another name', 'other', 'pw'],
  ['another node', 'pw/db-2', 'pw/db-1'],
  ['all nodes', 'pw/db-2', 'pw'],
] as const)('does not open a value that was moved to %s', async ([, from, to]) => {
  const site = await open();
  const [name, node] = from.split('/');
  await site.set('value', node, name);
  const entry = await site.keyedStore.get('secrets', from);
  await site.keyedStore.delete('secrets', from, entry?.version ?? '');
  await site.keyedStore.put('secrets', to, entry?.value, { ifVersion: null });
  expect(await (await open(site)).valueOf()).toContain('or is damaged');
});

test('opens a value in the first format', async () => {
  const site = await open();
  const value = {
    format: 1,
    by: 'eve',
    at: 1,
    sealed:
      'Tx0bDNC1t3vpJejv6TeqmHgSPy1g5LIP44m1GcP1bMViiCChfSYP+QEECy6CkmBqlMyX3zTA5RFk04/NUuWWB1mOAwsFllX4zrmUr4T3EytNp04JSHtFBxsuIoUsxwOauzkxkyqUjKP7QWvQ6SSok3zVVOnc99vWkQloTGvJfS8WB3uWFCx6qDbxbN/YGx9dXys58Q1seqN9I55z',
  };
  await site.keyedStore.put('secrets', 'pw/db-1', value, { ifVersion: null });
  expect(await site.valueOf()).toBe('hunter2');
});

test('counts a secret as missing without its key, and keeps it for the right key', async () => {
  const site = await open();
  await site.set('value');
  const withoutKey = await open({ ...site, key: '' });
  expect(await withoutKey.valueOf()).toContain('has no digest_key_file');
  expect(withoutKey.source.secretProblems).toMatchObject([{ name: 'pw' }]);
  await expect(withoutKey.set('new')).rejects.toMatchObject({ reason: 'NO_SECRETS_KEY' });
  expect(await (await open({ ...site, key: 'x'.repeat(32) })).valueOf()).toContain('another digest_key_file');
  expect(await site.valueOf()).toBe('value');
});

type Member = Awaited<ReturnType<typeof open>>;

async function problemAfterPoll({ keyProbe }: Member): Promise<KeyProbe['problem']> {
  await keyProbe.poll();
  return keyProbe.problem;
}

/** Rewrites a value as a release before 0.7.0 stores it. */
async function dropKeyId({ keyedStore }: Member, name: string): Promise<void> {
  const entry = await keyedStore.get('secrets', name);
  expect(entry?.value).toHaveProperty('keyId', expect.any(String));
  const value = { ...Object(entry?.value), keyId: undefined };
  await keyedStore.put('secrets', name, value, { ifVersion: entry?.version ?? null });
}

test.for([
  ['is deleted', (path: string) => rmSync(path)],
  ['is emptied', (path: string) => writeFileSync(path, '')],
  ['gets another key', (path: string) => writeFileSync(path, otherKey)],
] as const)('keeps its secrets but stores none if the key file %s, until it is back', async ([, damage]) => {
  const site = await open();
  for (const value of ['first', 'second']) {
    damage(site.keyFile);
    expect((await problemAfterPoll(site))?.message).toContain(site.keyFile);
    await expect(site.set(value)).rejects.toMatchObject({ reason: 'WRONG_SECRETS_KEY' });
    if (value === 'second') expect(await site.valueOf()).toBe('first');
    writeFileSync(site.keyFile, siteKey);
    expect(await problemAfterPoll(site)).toBeUndefined();
    await site.set(value);
  }
});

test.for([true, false])(
  'a member that starts with another key stores nothing, and takes the right file without a restart; ID recorded: %s',
  async (hasKeyId) => {
    const site = await open();
    await site.set('value');
    if (!hasKeyId) await dropKeyId(site, 'pw');
    expect(await problemAfterPoll(site)).toBeUndefined();
    const other = await open({ ...site, key: otherKey });
    expect((await problemAfterPoll(other))?.message).toContain(
      hasKeyId ? `needs key ${keyIdOf(new Secret(siteKey))}` : 'needs another key',
    );
    for (const name of ['pw', 'new'])
      await expect(other.set('new', undefined, name)).rejects.toMatchObject({ reason: 'WRONG_SECRETS_KEY' });
    writeFileSync(other.keyFile, siteKey);
    expect(await problemAfterPoll(other)).toBeUndefined();
    expect(await other.valueOf()).toBe('value');
  },
);

test('accepts a new key once the values of the lost one are deleted', async () => {
  const site = await open();
  await site.set('one', 'db-1');
  await site.set('two', undefined, 'unlisted');
  const restarted = await open({ ...site, key: otherKey });
  await restarted.remove({ all: true, force: true });
  await expect(restarted.set('new')).rejects.toMatchObject({ reason: 'WRONG_SECRETS_KEY' });
  await restarted.remove({ name: 'unlisted', all: true, force: true });
  expect(await problemAfterPoll(restarted)).toBeUndefined();
  await restarted.set('new');
  expect(await restarted.valueOf()).toBe('new');
});

test('reports a store with values of two keys until the older ones are set again', async () => {
  const site = await open();
  await site.set('old');
  const other = await open({ ...site, key: otherKey });
  // An older release does not check the key.
  await other.secrets.set({ name: 'newer' }, new Secret('new'), { by: 'ann', at: 0 });
  expect(await problemAfterPoll(other)).toMatchObject({ blocksWrites: false });
  await other.set('again');
  expect(await problemAfterPoll(other)).toBeUndefined();
});

test('does not take a damaged value for a wrong key', async () => {
  const site = await open();
  await site.set('value');
  const entry = await site.keyedStore.get('secrets', 'pw');
  const damaged = { ...Object(entry?.value), sealed: 'AAAA' };
  await site.keyedStore.put('secrets', 'pw', damaged, { ifVersion: entry?.version ?? null });
  const restarted = await open(site);
  expect(await problemAfterPoll(restarted)).toBeUndefined();
  await restarted.set('again');
  expect(await restarted.valueOf()).toBe('again');
});

test('uses neither value of a name that is in both places', async () => {
  const site = await open();
  const file = join(site.secretsDirectory, 'pw');
  writeFileSync(file, 'from the file');
  expect(await site.valueOf()).toBe('from the file');
  await expect(site.set('stored')).rejects.toMatchObject({ reason: 'SECRET_CONFLICT' });

  // An emptied directory remains if it is a mount.
  rmSync(file);
  mkdirSync(file);
  await site.set('stored');
  expect(await site.valueOf()).toBe('stored');

  writeFileSync(join(file, 'db-1'), 'from the file');
  await expect.poll(() => site.valueOf()).toContain('but the secret is also stored');
  await site.remove();
  expect(await site.valueOf()).toBe('from the file');
});

test('stores nothing while a member could not use it, but still deletes', async () => {
  const site = await open();
  await site.set('leaked');
  site.peers.describeSecretObstacles.mockResolvedValue(['member b does not answer']);
  await expect(site.set('new')).rejects.toMatchObject({ reason: 'SITE_NOT_READY' });
  expect(await site.valueOf()).toBe('leaked');
  expect(await site.remove({ force: true })).toMatchObject({ deleted: 1 });
});

test.for([
  ['has the profile', { profile: 'db' }, true],
  ['would get the profile', { profile: 'web', next: 'db' }, true],
  ['has another profile', { profile: 'web', next: 'web' }, false],
  ['is retired', { profile: 'db', reason: 'NODE_RETIRED' }, false],
  ['does not exist', undefined, false],
] as const)('needs force to delete the value of a node that %s: %j, %s', async ([, record, isUsed]) => {
  const site = await open();
  if (record) site.records.set('db-1', record);
  await site.set('one', 'db-1');
  const result = await site.remove({ node: 'db-1' }).catch((error) => error);
  expect(result).toMatchObject(isUsed ? { reason: 'SECRET_IN_USE' } : { deleted: 1 });
});

test('needs force to delete a shared secret only if a profile lists it', async () => {
  const site = await open();
  await site.set('one');
  await site.set('two', undefined, 'unlisted');
  await expect(site.remove()).rejects.toMatchObject({ reason: 'SECRET_IN_USE' });
  expect(await site.remove({ name: 'unlisted' })).toEqual({ deleted: 1, profiles: [] });
  await expect(site.remove({ name: 'unlisted' })).rejects.toMatchObject({ reason: 'SECRET_NOT_FOUND' });
});

test('keeps the values while the store fails', async () => {
  const site = await open();
  await site.set('one');
  vi.spyOn(site.keyedStore, 'used').mockRejectedValue(new Error('down'));
  expect(await site.valueOf()).toBe('one');
});

test('refuses a further value at the limit, but rotates an existing one', async () => {
  const site = await open();
  await site.set('one', 'db-1');
  vi.spyOn(maxStoredSecrets, 'values', 'get').mockReturnValue(1);
  vi.spyOn(maxStoredSecrets, 'totalBytes', 'get').mockReturnValue(200);
  onTestFinished(() => void vi.restoreAllMocks());
  await expect(site.set('two', 'db-2')).rejects.toMatchObject({ reason: 'SECRETS_LIMIT' });
  await expect(site.set('x'.repeat(300), 'db-1')).rejects.toMatchObject({ reason: 'SECRETS_LIMIT' });
  await site.set('two', 'db-1');
  expect(await site.valueOf()).toBe('two');
});

test('lists stored, unlisted and missing secrets without their values', async () => {
  const site = await open();
  expect(await site.commands.list(undefined)).toMatchObject([
    { name: 'pw', latest: undefined, problem: expect.any(String) },
  ]);
  await site.set('one', 'db-1');
  await site.set('one', 'db-2');
  await site.set('two', undefined, 'other');
  const all = await site.commands.list(undefined);
  expect(all).toMatchObject([
    { name: 'other', nodes: 0, profiles: [], latest: { by: 'eve' }, problem: undefined },
    { name: 'pw', nodes: 2, profiles: ['db'], problem: undefined },
  ]);
  expect(await site.commands.list('pw')).toMatchObject([{ node: 'db-1' }, { node: 'db-2' }]);
  expect(await site.commands.list('typo')).toEqual([]);
});

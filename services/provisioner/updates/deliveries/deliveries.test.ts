import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { ConfigError } from '../../../../shared/config-error.ts';
import type { RunId } from '../../../../shared/model/identity.ts';
import { newRunId } from '../../../../shared/model/identity.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { inputFor, memoryDeliveries } from '../../../../test/support/plans.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { parseReply } from '../../content/helper/reply.ts';
import type { Deliveries, Delivery } from '../../model/delivery.ts';
import { matchDeliveries } from '../../model/delivery-match.ts';
import { changesBetween, isUnchanged } from '../../model/update-changes.ts';
import { decodeEntry, encodeEntry } from './delivery-entry.ts';
import { readDigestKeyFile } from './digest-key.ts';
import { lacksAgentCheck, unpackInput } from './stored-input.ts';

const n1 = identity('n1');
const run = (id: string) => id as RunId;
const file = { path: '/etc/app', content: 'password=hunter2', mode: '0600' };
const tls = { directory: '/etc/tls', names: ['n1'], lifetime: '1d' };
const full = {
  files: [file, { path: '__proto__', content: '' }],
  directories: [{ path: '/etc/keys' }],
  configuration: { a: 'setting-value', collectives: 'x,y' },
  action_policies: { 'a.policy': 'allow' },
  opa_policies: { 'a.rego': 'allow' },
  issue_certificate: { tls, ssh: true },
  server_claims: { exp: 2e9, permissions: { streams: true } },
  ca: 'ca',
  certificate: 'signed-certificate',
  key: 'private-key',
};
const replyOf = (over: object = {}) =>
  parseReply(JSON.stringify({ ...full, ...over }), { filesEnabled: true });
const withFile = (over: object) => ({ files: [{ ...file, ...over }, full.files[1]] });
const withTls = (over: object) => ({ issue_certificate: { tls: { ...tls, ...over }, ssh: true } });
const write = { position: { logId: '', sequence: 0 }, partitions: [] };

const find = async (deliveries: Deliveries, runId: RunId) =>
  (await deliveries.list(n1)).find((each) => each.runId === runId);
const isSame = (installed: Delivery, next: Delivery) =>
  isUnchanged(matchDeliveries([installed], installed, undefined), { next, authorities: {}, now: undefined });

test.each<[object, string[]]>([
  [{ certificate: 'other', key: 'other', msg: 'hello' }, []],
  [{ server_claims: { exp: 3e9, permissions: { streams: true, governor: false } } }, []],
  [{ configuration: { collectives: 'x,y', a: 'setting-value' }, files: full.files.toReversed() }, []],
  [withFile({ content: '' }), ['/etc/app']],
  [withFile({ mode: '0644' }), ['/etc/app']],
  [withFile({ owner: 'app' }), ['/etc/app']],
  [withFile({ group: 'app' }), ['/etc/app']],
  [{ files: [file] }, ['__proto__']],
  [{ directories: [{ path: '/etc/keys', mode: '0700' }] }, ['/etc/keys/']],
  [{ configuration: { a: 'setting-value' } }, ['(server token claims)', 'server.conf']],
  [{ action_policies: { 'a.policy': '' }, opa_policies: {} }, ['policies/a.policy', 'opa/a.rego']],
  [{ server_claims: { ...full.server_claims, exp: 3600 } }, ['(server token claims)']],
  [{ server_claims: {} }, ['(server token claims)']],
  [withTls({ names: ['other'] }), ['(TLS certificate)']],
  [withTls({ lifetime: '2d' }), ['(TLS certificate)']],
  [{ issue_certificate: { tls } }, ['(SSH host certificate)']],
  [{ ca: 'new', ssldir: '/ssl' }, ['(SSL directory)', '(CA certificate)']],
])('a reply with %j differs in %j', async (over, paths) => {
  const { deliveries } = memoryDeliveries();
  const before = await deliveries.describe(run('a'), inputFor('n1'), replyOf());
  const after = await deliveries.describe(run('b'), inputFor('n1'), replyOf(over));
  expect(Object.values(changesBetween(before.digests, after.digests)).flat()).toEqual(paths);
  expect(isSame(before, after)).toBe(paths.length === 0);
});

test("a reply without the helper's certificate has the same digests, but needs an update", async () => {
  const { deliveries } = memoryDeliveries();
  const signed = await deliveries.describe(run('a'), inputFor('n1'), replyOf());
  const keyOnly = await deliveries.describe(run('b'), inputFor('n1'), replyOf({ certificate: '' }));
  expect([keyOnly.digests, keyOnly.credentials.helperSigns]).toEqual([signed.digests, false]);
  expect([isSame(signed, keyOnly), isSame(keyOnly, signed)]).toEqual([false, false]);
});

test('stores no content, and another process reads the delivery back with the same key', async () => {
  const { deliveries, keyedStore } = memoryDeliveries();
  const other = memoryDeliveries({}, systemClock, keyedStore).deliveries;
  const [delivery, again] = await Promise.all([
    deliveries.describe(run('a'), inputFor('n1'), replyOf()),
    other.describe(run('b'), inputFor('n1'), replyOf()),
  ]);
  await deliveries.store(n1, delivery, undefined);
  expect(JSON.stringify(keyedStore.contents())).not.toMatch(/hunter2|setting-value|private-key|signed-cert/);
  expect(await find(other, run('a'))).toEqual(delivery);
  expect(isSame(delivery, again)).toBe(true);
  expect(delivery.credentials).toMatchObject({
    helperSigns: true,
    serverClaims: { collectives: ['x', 'y'] },
  });
});

test('digests depend on the node and the key, and a key file stays out of the store', async () => {
  const { deliveries, keyedStore } = memoryDeliveries({ digestKey: new Secret('one') });
  const first = await deliveries.describe(run('a'), inputFor('n1'), replyOf());
  const otherNode = await deliveries.describe(run('a'), inputFor('n2'), replyOf());
  const otherKey = await memoryDeliveries().deliveries.describe(run('a'), inputFor('n1'), replyOf());
  for (const { digests } of [otherNode, otherKey])
    expect(digests['/etc/app']).not.toBe(first.digests['/etc/app']);
  expect(isSame(first, { ...first, digestKey: otherKey.digestKey })).toBe(false);
  expect(await keyedStore.count('site')).toBe(0);
});

test('reads a key file as editors save it, and rejects a short or missing one', () => {
  const path = join(temporaryDirectory(), 'key');
  expect(() => readDigestKeyFile(path)).toThrow(ConfigError);
  writeFileSync(path, 'short\n');
  expect(() => readDigestKeyFile(path)).toThrow(/digest_key_file.*at least 32/s);
  writeFileSync(path, `\ufeff${'k'.repeat(32)}\r\n`);
  expect(readDigestKeyFile(path).reveal()).toBe('k'.repeat(32));
});

test('keeps the installed delivery and the two newest, and stores their common parts once', async () => {
  const { deliveries, keyedStore } = memoryDeliveries();
  const delivery = await deliveries.describe(run('a'), inputFor('n1'), replyOf());
  const store = (id: string, installed: string) =>
    deliveries.store(n1, { ...delivery, runId: run(id) }, [run(installed)]);
  const expectKept = async (ids: string) =>
    expect((await keyedStore.get('deliveries', n1))?.value).toMatchObject({
      deliveries: [...ids].map((runId) => ({ runId })),
      inputs: { length: 1 },
      digests: { length: 1 },
    });
  await Promise.all([store('a', 'a'), store('b', 'a')]);
  for (const id of 'cdd') await store(id, 'a');
  await expectKept('acd');
  await store('e', 'd');
  await expectKept('de');
  await deliveries.forget(n1);
  expect(await keyedStore.count('deliveries')).toBe(0);
});

test('treats an invalid entry as absent, and replaces it', async () => {
  const { deliveries, keyedStore } = memoryDeliveries();
  await keyedStore.put('deliveries', n1, { deliveries: [{ runId: 'a' }] }, { ifVersion: null });
  expect(await find(deliveries, run('a'))).toBeUndefined();
  await deliveries.store(n1, await deliveries.describe(run('a'), inputFor('n1'), replyOf()), undefined);
  expect(await find(deliveries, run('a'))).toBeDefined();
});

test.each([
  { pathLength: 30, factBytes: 17_000, isWhole: true },
  { pathLength: 200, factBytes: 19_000, isWhole: false },
])('three large deliveries fit in the store: %j', async ({ pathLength, factBytes, isWhole }) => {
  const { deliveries } = memoryDeliveries();
  const digests = new Set<string>();
  for (const id of 'abc') {
    const files = Array.from({ length: 990 }, (_, n) => ({
      path: `${n}`.padEnd(pathLength, 'x'),
      content: id,
    }));
    const input = inputFor('n1', { noise: randomBytes(factBytes).toString('base64') });
    await deliveries.store(n1, await deliveries.describe(run(id), input, replyOf({ files })), [run('a')]);
    const found = await find(deliveries, run(id));
    expect([found?.input !== undefined, Object.keys(found?.digests ?? {}).length > 1]).toEqual([
      isWhole,
      isWhole,
    ]);
    digests.add(JSON.stringify(found?.digests));
  }
  expect(digests.size).toBe(3);
});

test('returns the last input, with the confirmation as `previous`', async () => {
  const { deliveries, records } = memoryDeliveries();
  const key = { publicKey: randomBytes(32), signature: randomBytes(64), directory: '/keys' };
  const csr = { csrPem: 'csr', publicKeyPem: 'key', sslDir: '', dnsNames: ['n1'] };
  const input = { ...inputFor('n1'), key, csr, claimsJson: '{}', nodeKey: null, nodeHasOldAgent: true };
  await deliveries.store(n1, await deliveries.describe(run('a'), input, replyOf()), undefined);
  await records.write({ ...write, records: [nodeRecord('n1', { confirmed: { at: 5, runId: run('a') } })] });
  expect(await deliveries.lastInput(n1)).toEqual({
    ...input,
    nodeIsManaged: false,
    nodeArchitecture: null,
    previous: { at: 5, runId: 'a', requested: true },
  });
});

test('deletes old entries without a record once there are more than records.max_count', async () => {
  let now = 0;
  const clock = { ...systemClock, now: () => now };
  const { deliveries, keyedStore, records } = memoryDeliveries({ records: { max_count: 500 } }, clock);
  const delivery = await deliveries.describe(run('a'), inputFor('n1'), replyOf());
  const names = Array.from({ length: 1_000 }, (_, n) => `n${n}`);
  await Promise.all(names.map((name) => deliveries.store(identity(name), delivery, undefined)));
  await deliveries.sweep();
  expect(await keyedStore.count('deliveries')).toBe(1_000);
  await records.write({ ...write, records: [nodeRecord('n1'), nodeRecord('n999')] });
  now = 60_000;
  await deliveries.store(identity('new'), delivery, undefined);
  const keys = async () => (await keyedStore.list('deliveries', '', 10)).map(({ key }) => key);
  await expect.poll(keys, { timeout: 30_000 }).toEqual(['n1', 'n999', 'new']);
});

test('keeps a recent entry without a record even if this release cannot read it', async () => {
  const clock = { ...systemClock, now: () => 100_000 };
  const { deliveries, keyedStore } = memoryDeliveries({ records: { max_count: 1 } }, clock);
  await keyedStore.put('deliveries', 'old', { storedAt: 0, deliveries: 'later' }, { ifVersion: null });
  await keyedStore.put('deliveries', 'new', { storedAt: 99_000, deliveries: 'later' }, { ifVersion: null });
  await deliveries.sweep();
  expect((await keyedStore.list('deliveries', '', 10)).map(({ key }) => key)).toEqual(['new']);
});

test('is disabled only if nothing reads deliveries', () => {
  const settings = [{}, { profiles: 'p' }, { helper_dry_run: true }, { node_keys: 'required' as const }];
  const enabled = settings.map(
    (each) => memoryDeliveries({ node_keys: 'off', ...each }).deliveries.isEnabled,
  );
  expect(enabled).toEqual([false, true, true, true]);
});

test("a profile's supplied certificate is part of its content", async () => {
  const { deliveries } = memoryDeliveries();
  const reply = { ...parseReply('{}', { filesEnabled: true }), profile: { name: 'p', revision: '' } };
  const digestsWith = async (certificate: string) =>
    (await deliveries.digest(identity('n1'), { ...reply, certificate })).digests;
  const part = ['(certificate from the helper)'];
  expect(changesBetween(await digestsWith(''), await digestsWith('a')).added).toEqual(part);
  expect(changesBetween(await digestsWith('a'), await digestsWith('b')).changed).toEqual(part);

  const next = await deliveries.describe(newRunId(), inputFor('n1'), { ...reply, certificate: 'a' });
  const older = matchDeliveries([{ ...next, digests: await digestsWith('') }], next, undefined);
  expect(isUnchanged(older, { next, authorities: {}, now: undefined })).toBe(true);
});

test('drops older inputs from an entry that would be too large', () => {
  const common = {
    profile: '',
    revision: '',
    digestKey: 'k',
    digests: {},
    credentials: { helperSigns: false, ssldir: '' },
  };
  const all = ['a', 'b', 'c'].map((id) => ({ ...common, runId: run(id), input: id.repeat(100_000) }));
  expect(decodeEntry(encodeEntry(all, {})).map((each) => each.input?.[0])).toEqual([
    undefined,
    undefined,
    'c',
  ]);
});

test('keeps the fields of a later release when it amends the deliveries', async () => {
  const { deliveries, keyedStore } = memoryDeliveries();
  await deliveries.store(n1, await deliveries.describe(run('a'), inputFor('n1'), replyOf()));
  const { value, version = null } = (await keyedStore.get('deliveries', n1)) ?? {};
  const delivery = { ...Object(value).deliveries[0], later: 2 };
  await keyedStore.put(
    'deliveries',
    n1,
    { ...Object(value), later: 1, deliveries: [delivery] },
    { ifVersion: version },
  );
  await deliveries.amend(n1, (each) => ({ ...each, refused: true }));
  expect((await keyedStore.get('deliveries', n1))?.value).toMatchObject({
    later: 1,
    deliveries: [{ ...delivery, refused: true }],
  });
});

test('adds the check of the agent to a stored input that lacks it, although the facts are the same', async () => {
  const { deliveries } = memoryDeliveries();
  const input = inputFor('n1');
  await deliveries.store(n1, await deliveries.describe(run('a'), input, replyOf()));
  const isLacking = async () => (await deliveries.list(n1)).map((each) => lacksAgentCheck(each, n1));
  expect(await isLacking()).toEqual([true]);
  await deliveries.storeFacts(n1, input.inventory, { nodeHasOldAgent: true });
  expect(await isLacking()).toEqual([false]);
});

test.each([
  ['{"rack":2,"missing_facts":["dmi.uuid"]}', '{"rack":2,"dmi":{"uuid":9007199254740993}}'],
  ['{"missing_facts":["*"]}', '{"rack":1,"dmi":{"uuid":9007199254740993}}'],
  ['{"rack":2}', '{"rack":2}'],
])('stores the facts %s as %s, so that only a complete collection loses one', async (factsJson, expected) => {
  const { deliveries } = memoryDeliveries();
  const { inventory } = inputFor('n1');
  const first = { ...inventory, factsJson: '{"rack":1,"dmi":{"uuid":9007199254740993}}' };
  await deliveries.store(
    n1,
    await deliveries.describe(run('a'), { identity: n1, inventory: first }, replyOf()),
  );
  await deliveries.storeFacts(n1, { ...inventory, factsJson, factsDigest: 'new' });
  const stored = await find(deliveries, run('a'));
  expect(unpackInput(stored?.input ?? '', { identity: n1 })?.inventory.factsJson).toBe(expected);
});

import { expect, test } from 'vitest';
import { type FileRules, fileId, fileRulesSchema } from '../../../../shared/model/file-rules.ts';
import { newRunId } from '../../../../shared/model/identity.ts';
import type { Installation } from '../../../../shared/model/installation.ts';
import { inputFor, memoryDeliveries } from '../../../../test/support/plans.ts';
import { encodeInput } from '../../content/helper/input.ts';
import { parseReply } from '../../content/helper/reply.ts';
import { partNames } from '../../model/delivery.ts';
import { matchDeliveries } from '../../model/delivery-match.ts';
import { effectsOf, type PlannedUpdate, refusedPaths } from './effects.ts';

const rules: FileRules = {
  configDir: '/etc/node',
  allowed: ['/etc'],
  denied: ['/etc/state'],
  services: ['web', 'db', 'node'].map((name) => ({ name, paths: [`/etc/${name}`] })),
  nodeHooks: true,
  links: [{ path: '/www', target: '/etc/web' }],
};
const files = (...paths: string[]) => ({ files: paths.map((path) => ({ path, content: '' })) });
const tls = (directory: string) => ({ issue_certificate: { tls: { directory } } });

async function planned(
  before: object,
  after: object,
  reported: Partial<Installation> = {},
  isOld = false,
): Promise<PlannedUpdate> {
  const [{ deliveries }, runId, base] = [memoryDeliveries(), newRunId(), inputFor('n1')];
  const input = { ...base, inventory: { ...base.inventory, fileRules: isOld ? undefined : rules } };
  const describe = (reply: object) =>
    deliveries.describe(runId, input, parseReply(JSON.stringify(reply), { filesEnabled: true }));
  const origins = { restorable: [fileId('/etc/web/old')], permanent: [fileId('/etc/db/old')], links: [] };
  const credentials = [{ kind: 'TLS_CERTIFICATE', state: 'INTACT' } as const];
  const installation = {
    configurationId: runId,
    credentials,
    modifiedPaths: [],
    modifiedCount: 0,
    origins,
    ...reported,
  };
  const match = matchDeliveries([await describe(before)], { runId, installation }, runId);
  return { match, input, installation, next: await describe(after), authorities: {}, now: 0 };
}

// The service "node" owns the server token, which every update replaces.
test.each<[string, object, object, Partial<Installation>, object]>([
  [
    'dropped files',
    files('/www/old', '/etc/db/old', 'a'),
    {},
    {},
    { restored: ['/www/old'], leftInPlace: ['/etc/db/old'], deleted: ['a'], services: ['web', 'node'] },
  ],
  [
    'dropped directories',
    { directories: [{ path: '/etc/db' }, { path: 'a' }] },
    files('a'),
    {},
    { leftInPlace: ['/etc/db/'], deleted: ['a/'], services: ['node'] },
  ],
  ['another spelling of a path', files('a'), files('/etc/node/a'), {}, { deleted: [] }],
  ['a kept certificate', tls('/www'), tls('/www'), {}, { services: ['node'] }],
  [
    'a moved certificate',
    tls('/www'),
    tls('/etc/db'),
    {},
    { deleted: ['/www/ca.pem', '/www/cert.pem', '/www/key.pem'], services: ['web', 'db', 'node'] },
  ],
  [
    'local edits',
    files('/www/a', '/etc/db/a'),
    files('/www/a', '/etc/db/a'),
    { modifiedPaths: ['/etc/web/a'], modifiedCount: 2 },
    { services: ['web', 'node'], possibleServices: ['db'] },
  ],
  [
    'unreported origins',
    files('/www/a'),
    {},
    { origins: undefined },
    { undetermined: ['/www/a'], possibleServices: ['web'] },
  ],
])('predicts the effects of %s', async (_name, before, after, reported, expected) => {
  expect(effectsOf(await planned(before, after, reported))).toMatchObject(expected);
});

test("predicts that a dropped server token is deleted, and that the node's key stays", async () => {
  const update = await planned({}, {});
  const { [partNames.SERVER_TOKEN]: _, ...digests } = update.next.digests;
  expect(effectsOf({ ...update, next: { ...update.next, digests } })).toMatchObject({
    deleted: ['server.jwt'],
    leftInPlace: ['server.seed'],
  });
});

test('lists the paths outside the allowed directories and inside the denied ones', async () => {
  expect(refusedPaths(await planned({}, files('a', '/www/a', '/etcetera', '/etc/state/a')))).toEqual([
    '/etc/state/a',
    '/etcetera',
  ]);
});

test('predicts nothing for an older agent', async () => {
  const update = await planned(files('a'), files('/b'), { origins: undefined }, true);
  expect([refusedPaths(update), effectsOf(update)]).toMatchObject([
    [],
    { undetermined: ['a'], rulesKnown: false },
  ]);
});

test('bounds the rules, and withholds them from the helper', async () => {
  expect(fileRulesSchema.parse({ ...rules, allowed: ['/'.repeat(16_384)] })).toBeUndefined();
  expect(encodeInput((await planned({}, {})).input)).not.toContain('/etc');
});

const withService = (hooks: object) => ({ services: { fw: { paths: ['/etc/fw'], ...hooks } } });
const onlyActivate = withService({ activate: 'load' });

test.each<[string, object, string[]]>([
  ['dropped', {}, ['fw']],
  ['redefined', withService({ activate: 'reload' }), []],
])('lists the dropped services if one is %s', async (_, managed, expected) => {
  const update = await planned({ managed_agent: onlyActivate }, { managed_agent: managed });
  expect(effectsOf(update).droppedServices).toEqual(expected);
});

test.each<[string, object, object, string[]]>([
  ['is new', {}, onlyActivate, ['fw']],
  ['gets its first file', { managed_agent: onlyActivate }, onlyActivate, ['fw']],
  ['is new beside old files', files('/etc/fw/old'), onlyActivate, ['fw']],
  ['has run before', { ...files('/etc/fw/old'), managed_agent: onlyActivate }, onlyActivate, []],
  ['can be deactivated', {}, withService({ activate: 'load', deactivate: 'unload' }), []],
  ['can be rolled back', {}, withService({ activate: 'load', rollback: 'unload' }), []],
  ['is only checked', {}, withService({ check: 'test' }), []],
])('decides whether a hook could undo a service that %s', async (_, before, managed, expected) => {
  const update = { ...(await planned(before, { ...files('/etc/fw/new'), managed_agent: managed })), managed };
  expect(effectsOf({ ...update, hasReconnectTimeout: true }).servicesWithoutUndo).toEqual(expected);
  expect(effectsOf(update).servicesWithoutUndo).toEqual([]);
});

test.each<[string, string, boolean, object, string[]]>([
  [
    'a file',
    '/etc/web/a',
    true,
    { files: [{ path: '/www/a', content: '', owner: 'app' }] },
    ['/www/a mode 0644'],
  ],
  [
    'a file with mode 0',
    '/etc/a',
    true,
    { files: [{ path: '/etc/a', content: '', mode: '0000' }] },
    ['/etc/a owner 7'],
  ],
  ['a dropped file', '/etc/a', false, {}, []],
  ['a key', '/etc/db/key.pem', true, tls('/etc/db'), ['/etc/db/key.pem owner 7']],
  ['a standard file', '/etc/node/server.jwt', true, {}, []],
  ["the machine's dropped directory", '/etc/db/', false, {}, ['/etc/db/ mode 0644', '/etc/db/ owner 7']],
  ['a dropped new directory', '/etc/db/', true, {}, []],
  [
    'a new directory in use',
    '/etc/db/',
    true,
    files('/etc/db/a/b'),
    ['/etc/db/ mode 0644', '/etc/db/ owner 7'],
  ],
  ['a directory that a file replaces', '/etc/db/', false, files('/etc/db'), []],
])("lists the resets of %s, but not for a helper's reply", async (_, path, protectsData, after, expected) => {
  const items = [
    { path, attribute: 'owner' as const, value: 7, protectsData },
    { path, attribute: 'mode' as const, value: 0o644, protectsData },
  ];
  const update = await planned({}, after, { earlierAttributes: { items, truncated: true } });
  const effects = effectsOf({
    ...update,
    profileReply: parseReply(JSON.stringify(after), { filesEnabled: true }),
  });
  expect(effects.resets.map((each) => Object.values(each).join(' '))).toEqual(expected);
  expect(effects.resetsTruncated).toBe(true);
  expect(effectsOf(update)).toMatchObject({ resets: [], resetsTruncated: undefined });
});

test.each([
  ['a dialled node with a touched service', true, { services: rules.services }, true],
  ["a dialled node's own hooks", true, { nodeHooks: true }, true],
  ['a dialled node without hooks', true, {}, undefined],
  ['a node that calls home', false, { services: rules.services, nodeHooks: true }, undefined],
])('decides whether hooks may block the port of %s', async (_, isDialled, hooks, expected) => {
  const update = await planned({}, files('/www/a'));
  const fileRules = { ...rules, services: [], nodeHooks: false, ...hooks };
  const input = { ...update.input, inventory: { ...update.input.inventory, fileRules } };
  expect(effectsOf({ ...update, input, isDialled }).mayBlockPort).toBe(expected);
});

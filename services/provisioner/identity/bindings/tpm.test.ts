import { expect, test } from 'vitest';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { sighted } from '../../../../test/support/node-events.ts';
import { memoryDeliveries } from '../../../../test/support/plans.ts';
import type { PublishedBinding } from '../../cycle/sightings/discovery-client.ts';
import type { NodeAgent } from '../../model/node-agent.ts';
import { BindingCommands, type BindingCommandsOptions } from './commands.ts';
import { guarded } from './guard.ts';

const [node, stranger] = [machine('n1', 1), machine('n1', 2)];
const { identity } = node;
const tpm = { ekSha256: 'listed', certified: false };
const passed = { ...node, attestation: tpm };
const failed = { ...stranger, attestation: { reason: 'TPM_MISMATCH', message: '' } } as const;
const due = { kind: 'ATTESTATION_DUE' };

async function open(hash: string | undefined, required = false) {
  const row = { hash };
  const tpms = {
    covers: () => required || row.hash !== undefined,
    hashOf: () => row.hash,
    authoritiesFor: () => undefined,
  };
  const keys = await openNodeKeys({ tpms });
  const commands = new BindingCommands({
    deliveries: memoryDeliveries().deliveries,
    ...keys,
    events: { publish: () => {} },
    records: { get: () => undefined },
    scheduler: { hostReader: { get: () => undefined }, requests: { release: () => undefined } },
  } as unknown as BindingCommandsOptions);
  const approve = ({ nodeKey }: typeof node) =>
    commands.approve({ identity, nodeKey, unverified: false }, 'eve');
  return { ...keys, row, approve, jwt: await keys.token({ maxUses: 1, isRebindable: false }) };
}

test('a failed attestation spends no use and binds nothing', async () => {
  const { enroller, bindings, jwt } = await open('listed');
  expect(await enroller.enrol(stranger, jwt)).toEqual(due);
  expect(await enroller.enrol(stranger, jwt, true)).toEqual(due);
  expect(await enroller.enrol(failed, jwt)).toMatchObject({ reason: 'TPM_MISMATCH' });
  expect(bindings.get(identity)).toBeUndefined();
  expect(await enroller.enrol(passed, jwt)).toMatchObject({ kind: 'BOUND', tpm });
});

test('an agent without a key gets nothing under a listed name', async () => {
  const { gate, enroller, refused } = await open('listed');
  expect(gate.admits(sighted('n1', 1))).toBe(false);
  expect(await refused()).toEqual(['TPM_UNAVAILABLE']);
  expect(await enroller.settle({ identity })).toMatchObject({ reason: 'TPM_UNAVAILABLE' });
});

test('attestation.required refuses an unlisted name, even after an approval', async () => {
  const { enroller, approve, jwt } = await open(undefined, true);
  expect(await enroller.enrol(node, jwt)).toMatchObject({ reason: 'TPM_NOT_LISTED' });
  await approve(node);
  expect(await enroller.enrol(node, jwt)).toMatchObject({ reason: 'TPM_NOT_LISTED' });
});

test.each([{ rebindable: true }, { rebindUntil: Number.MAX_SAFE_INTEGER }])(
  'a rebind needs the TPM: %j',
  async (more) => {
    const { enroller, bindings, bind, token } = await open('listed');
    const old = machine('n1', 3);
    await bind(old, { ...more, tpm });
    const jwt = await token({ isRebindable: true, identities: ['n1'] });
    expect(await enroller.enrol(stranger, jwt)).toEqual(due);
    await enroller.enrol(failed, jwt);
    expect(bindings.get(identity)?.nodeKey).toBe(old.nodeKey);
    await enroller.enrol(passed, jwt);
    expect(bindings.get(identity)?.nodeKey).toBe(node.nodeKey);
  },
);

test('a failed attestation undoes approvals, and the bound node needs no TPM', async () => {
  const { enroller, bind, approve, jwt } = await open('listed');
  await bind(node, { claims: '{}' });
  await approve(machine('n1', 3));
  await approve(stranger);
  expect(await enroller.enrol(stranger, jwt)).toEqual(due);
  expect(await enroller.settle(stranger)).toMatchObject({ kind: 'DEFERRED' });
  await enroller.enrol(failed, jwt);
  expect(await enroller.enrol(node, undefined)).toMatchObject({ kind: 'BOUND' });
  await approve(stranger);
  await approve(node);
  expect(await enroller.enrol(node, undefined)).toMatchObject({ kind: 'BOUND' });
});

test('a new row applies to a provisional binding, also if that is then approved', async () => {
  const { enroller, bindings, approve, row, jwt } = await open(undefined);
  await enroller.enrol(stranger, jwt);
  row.hash = 'listed';
  expect(await enroller.settle(stranger)).toMatchObject({ kind: 'DEFERRED' });
  await approve(stranger);
  expect(await enroller.enrol(stranger, jwt)).toEqual(due);
  await enroller.enrol(failed, jwt);
  expect(bindings.get(identity)).toBeUndefined();
});

test.each([undefined, 'listed'])(
  'a changed row does not affect a node that used its approval: %s',
  async (hash) => {
    const { enroller, approve, row, jwt } = await open(hash);
    await approve(node);
    await enroller.enrol(passed, jwt);
    row.hash = 'another';
    expect(await enroller.enrol(node, undefined)).toMatchObject({ kind: 'BOUND', tpm: hash && tpm });
    expect(await enroller.settle(node)).toBeUndefined();
  },
);

test('an approved machine does not count as bound, and so gets no update, until it has shown the TPM', async () => {
  const keys = await open('listed');
  const agent = guarded({ identify: async () => node } as unknown as NodeAgent, keys);
  const identify = () => agent.identify({ timeoutMs: 1, signal: new AbortController().signal });
  await keys.approve(node);
  expect(await identify()).toMatchObject({ enrolment: 'pending' });
  await keys.enroller.enrol(passed, keys.jwt, true);
  expect(await identify()).toMatchObject({ enrolment: 'bound' });
});

test('reserves a contested name for the newcomer, with a TTL, until its TPM is checked', async () => {
  const { gate, enroller, publisher, clock, jwt } = await open('listed');
  const sent: PublishedBinding[] = [];
  publisher.start(async (batch) => void sent.push(...batch), new AbortController().signal);
  const afterConflict = async (holder: typeof node, { address, nodeKey }: typeof node) => {
    const newcomer = { newcomerAddress: address, newcomerBootId: undefined, newcomerKey: nodeKey };
    gate.admits({ ...sighted('n1', 1, holder), type: 'CONFLICT', ...newcomer });
    await clock.advance(0);
    return sent.at(-1);
  };
  expect(await afterConflict(node, stranger)).toMatchObject({
    nodeKey: stranger.nodeKey,
    expiresInMs: 120_000,
  });
  await enroller.enrol(failed, jwt);
  await clock.advance(0);
  expect(sent.at(-1)).toMatchObject({ nodeKey: '' });
  expect(await afterConflict(stranger, node)).toMatchObject({ nodeKey: node.nodeKey, expiresInMs: 120_000 });
  await enroller.enrol(passed, jwt);
  const bound = { identity, nodeKey: node.nodeKey, retired: false, rebindableForMs: 0, announce: false };
  expect(await afterConflict(node, stranger)).toEqual(bound);
});

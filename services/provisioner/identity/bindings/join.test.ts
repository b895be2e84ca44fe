import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { LocalIssuer } from '../../../../test/support/issuers/local.ts';
import { sighted } from '../../../../test/support/node-events.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { issuerUnavailable } from '../../model/join.ts';
import { JoinRules } from '../join/join-rules.ts';
import type { NodeKeysOptions } from './node-keys.ts';

const issuer = new LocalIssuer();
const node = machine('i-1', 1);
const { identity } = node;
const resultFor = (account: string) => ({
  rule: 'cloud',
  claimsJson: JSON.stringify({ iss: issuer.issuer, sub: identity, account }),
});
const passed = { ...node, join: resultFor('ours') };
const failed = { ...node, join: { reason: 'JOIN_JWT_INVALID', message: '' } } as const;
const delayed = { ...node, join: issuerUnavailable('down') };
const due = { kind: 'JWT_DUE' };

async function open(over: Partial<NodeKeysOptions> = {}) {
  const rule = issuer.rule(join(temporaryDirectory(), 'keys.json'));
  const joinRules = await JoinRules.open([rule], { siteCas: () => [], clock: systemClock });
  const keys = await openNodeKeys({ joinRules, ...over });
  return { ...keys, jwt: await keys.token({ joinRule: 'cloud' }) };
}

test('a join token binds a name only with a JWT, and leaves no entry for its use', async () => {
  const { enroller, bindings, store, jwt } = await open();
  expect(await enroller.enrol(node, jwt)).toEqual({ ...due, rule: 'cloud' });
  expect(await enroller.enrol(failed, jwt)).toMatchObject({ kind: 'FAILED', reason: 'JOIN_JWT_INVALID' });
  expect(await enroller.enrol(delayed, jwt)).toMatchObject({ kind: 'DEFERRED' });
  expect(bindings.get(identity)).toBeUndefined();
  expect(await enroller.enrol(passed, jwt)).toMatchObject({ kind: 'BOUND', join: passed.join });
  expect(await enroller.settle(node)).toBeUndefined();
  expect(await store.count('uses')).toBe(0);
});

test('a join token enrols no name outside its rule, and none if the rule is gone', async () => {
  const { enroller, jwt } = await open();
  expect(await enroller.enrol(machine('db1', 1), jwt)).toMatchObject({ reason: 'JOIN_NAME_MISMATCH' });
  const without = await openNodeKeys();
  expect(await without.enroller.enrol(node, jwt)).toMatchObject({ reason: 'JOIN_RULE_UNKNOWN' });
});

test('a join token cannot be rebindable', async () => {
  const { enroller, token } = await open();
  const jwt = await token({ joinRule: 'cloud', isRebindable: true });
  expect(await enroller.enrol(passed, jwt)).toMatchObject({ reason: 'TOKEN_INVALID' });
});

test.each([undefined, { rebindable: true }, { rebindUntil: Number.MAX_SAFE_INTEGER }])(
  'another token needs the JWT too, if the name is %j',
  async (held) => {
    const { enroller, bind, token } = await open();
    if (held) await bind(machine('i-1', 2), { ...held, join: passed.join });
    const jwt = await token({ isRebindable: true });
    expect(await enroller.enrol(node, jwt)).toEqual(due);
    expect(await enroller.enrol(node, jwt, true)).toEqual(due);
    expect(await enroller.enrol(passed, jwt)).toMatchObject({ kind: 'BOUND' });
  },
);

test('an agent without a key gets nothing under a covered name', async () => {
  const { gate, enroller } = await open();
  expect(gate.admits(sighted('i-1', 1))).toBe(false);
  expect(await enroller.settle({ identity })).toMatchObject({ reason: 'JOIN_JWT_MISSING' });
});

test('an approval outlasts an outage, and an invalid JWT returns the name to the previous machine', async () => {
  const { enroller, bindings, bind } = await open();
  const replaced = { nodeKey: machine('i-1', 2).nodeKey, changedAt: 1 };
  await bind(node, { approvedBy: 'eve', unusedApproval: { replaced } });
  expect(await enroller.enrol(node, undefined)).toEqual(due);
  expect(await enroller.settle(node)).toMatchObject({ kind: 'DEFERRED' });
  await enroller.enrol(delayed, undefined);
  expect(bindings.get(identity)?.nodeKey).toBe(node.nodeKey);
  await enroller.enrol(failed, undefined);
  expect(bindings.get(identity)?.nodeKey).toBe(replaced.nodeKey);
});

test.each([undefined, resultFor('former')])(
  'a new or changed rule applies only to a node that was never configured: %j',
  async (earlier) => {
    const { enroller, bindings, bind, jwt } = await open();
    await bind(node, { claims: '{}', join: earlier });
    expect(await enroller.enrol(node, undefined)).toMatchObject({ kind: 'BOUND', join: earlier });
    await bind(node, { claims: '{}', join: earlier, provisional: true });
    expect(await enroller.enrol(node, jwt)).toMatchObject(due);
    await enroller.enrol(failed, jwt);
    expect(bindings.get(identity)).toBeUndefined();
  },
);

test('a name with a rule and a listed TPM needs both proofs', async () => {
  const tpms = { covers: () => true, hashOf: () => 'listed', authoritiesFor: () => undefined };
  const attestation = { ekSha256: 'listed', certified: false };
  const { enroller, jwt } = await open({ tpms });
  expect(await enroller.enrol({ ...node, attestation }, jwt)).toMatchObject(due);
  expect(await enroller.enrol(passed, jwt)).toEqual({ kind: 'ATTESTATION_DUE' });
  expect(await enroller.enrol({ ...passed, attestation }, jwt)).toMatchObject({
    join: passed.join,
    tpm: attestation,
  });
});

test('a machine that was never configured loses its claims with their rule', async () => {
  const { enroller, bindings, bind } = await openNodeKeys();
  await bind(node, { claims: '{}', join: passed.join, provisional: true });
  expect(await enroller.settle(node)).toMatchObject({ reason: 'JOIN_RULE_UNKNOWN' });
  expect(await enroller.enrol(node, undefined)).toMatchObject({ reason: 'JOIN_RULE_UNKNOWN' });
  expect(bindings.get(identity)).toBeUndefined();
});

test('the retries of each machine back off to five minutes during an outage', async () => {
  const { enroller, jwt } = await open();
  for (const seconds of [5, 10, 20, 40, 80, 160, 300, 300])
    expect(await enroller.enrol(delayed, jwt)).toMatchObject({ retryAfterMs: seconds * 1000 });
  expect(await enroller.enrol({ ...delayed, ...machine('i-1', 2) }, jwt)).toMatchObject({
    retryAfterMs: 5_000,
  });
});

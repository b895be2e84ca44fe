import { expect, test } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';

const [node, stranger, third] = [machine('n1', 1), machine('n1', 2), machine('n1', 3)];
const { identity, nodeKey } = node;
const bound = { kind: 'BOUND' };
const mismatch = { kind: 'FAILED', reason: 'KEY_MISMATCH' };
const exhausted = { kind: 'FAILED', reason: 'TOKEN_EXHAUSTED' };

test('a bound node needs no token and gets its stored claims, and another key gets nothing', async () => {
  const { enroller, token, changes } = await openNodeKeys();
  const first = await enroller.enrol(node, await token({ extensions: { role: 'db' } }));
  expect(first).toEqual({ ...bound, claimsJson: expect.stringContaining('"role":"db"') });
  expect(await enroller.enrol(node, undefined)).toEqual(first);
  expect(await enroller.enrol(stranger, await token())).toMatchObject(mismatch);
  expect(changes()).toEqual(['ENROLLED']);
});

test('a five-use token enrols five of 30 simultaneous machines', async () => {
  const { enroller, bindings, token } = await openNodeKeys();
  const limited = await token({ maxUses: 5 });
  const results = await Promise.all(
    Array.from({ length: 30 }, (_, n) => enroller.enrol(machine(`n${n}`, n), limited)),
  );
  expect(bindings.all.size).toBe(5);
  expect(results.filter(({ kind }) => kind !== 'BOUND')).toEqual(
    Array(25).fill(expect.objectContaining(exhausted)),
  );
});

test('a use stays with its name and key after the binding is withdrawn', async () => {
  const { enroller, token, changes } = await openNodeKeys();
  const limited = await token({ maxUses: 1 });
  await enroller.enrol(node, limited);
  await enroller.withdraw(node);
  expect(await enroller.enrol(stranger, limited)).toMatchObject(exhausted);
  expect(await enroller.enrol(node, limited)).toMatchObject(bound);
  expect(await enroller.settle(node)).toBeUndefined();
  await enroller.withdraw(node);
  expect(changes()).toEqual(['ENROLLED', 'WITHDRAWN', 'ENROLLED']);
});

test.each([
  ['TOKEN_INVALID', { expiresAt: 1 }],
  ['SECRET_MISMATCH', { secret: new Secret('withdrawn') }],
  ['IDENTITY_NOT_ALLOWED', { identities: ['db*'] }],
])('binds nothing after %s', async (reason, options) => {
  const { enroller, bindings, token } = await openNodeKeys();
  expect(await enroller.enrol(node, await token(options))).toMatchObject({ kind: 'FAILED', reason });
  expect(bindings.all.size).toBe(0);
});

test('a node waits for approval, which admits it with its claims after its token has expired', async () => {
  const { enroller, token, bind, refused, clock } = await openNodeKeys();
  const limited = await token({
    requiresApproval: true,
    maxUses: 2,
    expiresAt: clock.now() / 1000 + 60,
    extensions: { role: 'db' },
  });
  expect(await enroller.enrol(node, limited)).toMatchObject({ kind: 'DEFERRED' });
  expect(await refused()).toEqual(['APPROVAL_REQUIRED']);
  await clock.advance(3_600_000);
  await bind(node, { approvedBy: 'eve' });
  expect(await enroller.enrol(node, limited)).toEqual({
    ...bound,
    claimsJson: expect.stringContaining('"role":"db"'),
  });
});

test('one of two keys wins a rebind window, which then closes', async () => {
  const { enroller, token, bind, changes, clock } = await openNodeKeys();
  await bind(node, { rebindUntil: clock.now() + 1_000 });
  const valid = await token();
  expect(await Promise.all([stranger, third, node].map((each) => enroller.enrol(each, valid)))).toMatchObject(
    [bound, mismatch, mismatch],
  );
  expect(changes()).toEqual(['REBOUND']);
});

test('only a rebindable token replaces a rebindable binding', async () => {
  const { enroller, token } = await openNodeKeys();
  const rebindable = await token({ isRebindable: true });
  await enroller.enrol(node, rebindable);
  expect(await enroller.enrol(stranger, await token())).toMatchObject(mismatch);
  expect(await enroller.enrol(stranger, rebindable)).toMatchObject(bound);
  expect(await enroller.enrol(third, rebindable)).toMatchObject(bound);
});

test('a name that was retired, given away or forgotten during the run is not settled', async () => {
  const { enroller, bindings, bind } = await openNodeKeys();
  await bind(node, { retired: { at: 1, by: 'eve' } });
  expect(await enroller.settle(node)).toMatchObject({ reason: 'NODE_RETIRED' });
  await bind(stranger);
  expect(await enroller.settle(node)).toMatchObject(mismatch);
  expect(await enroller.settle({ identity })).toMatchObject(mismatch);
  await bindings.update(identity, () => undefined);
  expect(await enroller.settle({ identity, nodeKey })).toMatchObject(mismatch);
});

test('refuses a new name at the limit of bindings', async () => {
  const { enroller, token, bind } = await openNodeKeys({ maxCount: 1 });
  await bind(machine('n2', 4));
  expect(await enroller.enrol(node, await token())).toMatchObject({ reason: 'BINDINGS_LIMIT' });
});

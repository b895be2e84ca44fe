import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../shared/async/clock.ts';
import { RevokedKeys } from '../../../shared/tls/revoked-keys.ts';
import type { RevocationKind } from '../model/revocation.ts';
import { MemoryKeyedStore } from '../state/store/local/memory-keyed-store.ts';
import { Revocations } from './revocations.ts';

const [space, key] = ['revoked-operators', 'ab'.repeat(32)];

function member(store: MemoryKeyedStore, publish = vi.fn(), kind: RevocationKind = 'operators') {
  const keys = new RevokedKeys();
  const discovery = {
    sendRevocations: async () => ({ enforcedBy: [], unconfirmed: [] }),
  };
  return {
    keys,
    revocations: new Revocations({
      kind,
      store,
      enforced: keys.published,
      discovery,
      events: { publish },
      clock: systemClock,
    }),
  };
}

it('enforces a revocation during an outage, and stores it afterwards with one event', async () => {
  const [store, publish] = [new MemoryKeyedStore(), vi.fn()];
  const members = [member(store, publish), member(store, publish)];
  const outage = vi.spyOn(store, 'list').mockRejectedValue(new Error('down'));
  for (const { revocations, keys } of members) {
    expect((await revocations.revoke([key], 'ops-2', 'ops-1')).unconfirmed).toHaveLength(1);
    expect(keys.has(key)).toBe(true);
  }
  outage.mockRestore();
  await Promise.all(members.map(({ revocations }) => revocations.sync()));
  expect(publish.mock.calls).toEqual([
    [{ type: 'OPERATOR_REVOKED', by: 'ops-1', holder: 'ops-2', keyHash: key }],
  ]);
});

it("loads another member's revocation, and writes it back after a restore", async () => {
  const store = new MemoryKeyedStore();
  await member(store).revocations.revoke([key], 'ops-2', 'ops-1');
  const { revocations, keys } = member(store);
  await revocations.sync();
  const before = await store.get(space, key);
  await store.delete(space, key, before?.version ?? '');
  await revocations.sync();
  expect(keys.has(key)).toBe(true);
  expect((await store.get(space, key))?.value).toEqual(before?.value);
});

it("keeps tokens apart from operators' keys, with their own event", async () => {
  const store = new MemoryKeyedStore();
  const publish = vi.fn();
  await member(store, publish, 'tokens').revocations.revoke([key], '', 'ann');
  expect(publish.mock.calls).toEqual([[{ type: 'TOKEN_REVOKED', by: 'ann', fingerprint: key }]]);
  const restarted = [member(store, vi.fn(), 'tokens'), member(store)];
  for (const { revocations } of restarted) await revocations.sync();
  expect(restarted.map(({ keys }) => keys.has(key))).toEqual([true, false]);
});

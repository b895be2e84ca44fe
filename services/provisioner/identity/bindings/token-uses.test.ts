import { expect, test } from 'vitest';
import { machine } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { describeExhaustion, hasUse, pruneUses, spendUse } from './token-uses.ts';

const day = 86_400;
const [node, other] = [machine('n1', 1), machine('n2', 2)];

function token(fingerprint: string, expiresAt: number | undefined, notBefore = 0, maxUses = 1) {
  return { fingerprint, expiresAt, notBefore, maxUses };
}

test('deletes the uses and the counter of a token a day after its expiry, and no others', async () => {
  const store = new MemoryKeyedStore();
  for (let n = 0; n < 40; n++) await spendUse(store, token('b', day, 0, 40), machine(`n${n}`, n));
  for (const each of [token('a', day + 1), token('c', undefined)]) await spendUse(store, each, node);
  await store.put('uses', 'older release', {}, { ifVersion: null });
  await pruneUses(store, 2 * day * 1000 - 1);
  expect(await store.count('uses')).toBe(43);
  await pruneUses(store, 2 * day * 1000);
  expect(await store.count('uses')).toBe(3);
  expect(store.contents().counters.map(({ key }) => key)).toEqual(['token a', 'token c']);
  expect(await hasUse(store, token('a', day + 1), node)).toBe(true);
});

test('blames the clock only for a token whose uses may have been deleted', async () => {
  const store = new MemoryKeyedStore();
  const [pruned, later] = [token('a', 365 * day, 0, 40), token('b', 2 * day, day)];
  await spendUse(store, pruned, node);
  await pruneUses(store, 3_000 * day * 1000);
  await spendUse(store, later, node);
  expect(await describeExhaustion(store, pruned)).toContain('clock was ahead');
  expect(await describeExhaustion(store, later)).toBe("the token's limit of 1 is reached");
});

test('a clock that was years ahead refunds no use, and blocks no later token', async () => {
  const store = new MemoryKeyedStore();
  const [spent, later] = [token('a', 365 * day), token('b', 2 * day, day)];
  await spendUse(store, spent, node);
  await pruneUses(store, 3_000 * day * 1000);
  expect(await store.used('token a')).toBe(0);
  expect([await hasUse(store, spent, other), await spendUse(store, spent, other)]).toEqual([false, false]);
  expect([await hasUse(store, later, other), await spendUse(store, later, other)]).toEqual([true, true]);
});

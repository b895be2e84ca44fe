import { expect, test, vi } from 'vitest';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { allPartitions } from '../../model/partition.ts';
import { checkNodeKeysMode } from './node-keys.ts';

const [node, stranger] = [machine('n1', 1), machine('n1', 2)];
const { identity, nodeKey } = node;

test('runs the updates of one name in turn, also after one has failed', async () => {
  const { bindings } = await openNodeKeys();
  const failed = bindings.update(identity, () => Promise.reject(new Error('refused')));
  const claims = [node, stranger].map((each) =>
    bindings.update(identity, (current) => current ?? { nodeKey: each.nodeKey }),
  );
  await expect(failed).rejects.toThrow('refused');
  expect((await Promise.all(claims)).map(({ after }) => after?.nodeKey)).toEqual([nodeKey, nodeKey]);
});

test('decides again if a former owner writes first', async () => {
  const { bindings, store } = await openNodeKeys();
  const former = await openNodeKeys({ store });
  await bindings.update(
    identity,
    async (current) => current ?? former.bind(node).then(() => ({ nodeKey: stranger.nodeKey })),
  );
  expect(bindings.get(identity)?.nodeKey).toBe(nodeKey);
});

test('writes nothing without a lease or without the partition', async () => {
  const membership = { hasLease: false };
  const { bindings, bind, store } = await openNodeKeys({ membership });
  await expect(bind(node)).rejects.toThrow('no longer owns');
  membership.hasLease = true;
  bindings.forget(allPartitions);
  await expect(bind(node)).rejects.toThrow('no longer owns');
  expect(await store.count('bindings')).toBe(0);
});

test('an unreadable entry does not free its name', async () => {
  const { store } = await openNodeKeys();
  await store.put('bindings', identity, 'junk', { ifVersion: null });
  expect((await openNodeKeys({ store })).bindings.get(identity)?.retired).toBeDefined();
});

test('writes back a binding that the store has lost, and retries after an error', async () => {
  const { bindings, bind, store, clock } = await openNodeKeys();
  await bind(node);
  await store.delete('bindings', identity, (await store.get('bindings', identity))?.version ?? '');
  vi.spyOn(store, 'put').mockRejectedValueOnce(new Error('down'));
  await bindings.repair();
  expect(await store.count('bindings')).toBe(0);
  await clock.advance(2_000);
  expect((await store.get('bindings', identity))?.value).toMatchObject({ nodeKey });
});

test('node_keys may be off with retired names, but not with bound ones', async () => {
  const { bind, store } = await openNodeKeys();
  await bind(machine('n0', 3), { retired: { at: 1, by: 'eve' } });
  await expect(checkNodeKeysMode('off', store)).resolves.toBeUndefined();
  await bind(node);
  await expect(checkNodeKeysMode('off', store)).rejects.toThrow('n1');
});

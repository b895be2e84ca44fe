import { expect, test } from 'vitest';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { event } from '../../../../test/support/provisioning-events.ts';
import type { BindingChange } from '../../model/binding.ts';
import { allPartitions } from '../../model/partition.ts';
import { applyEvent } from '../../state/records/apply-event.ts';
import { readBinding } from './bindings.ts';
import { recordedRetirements } from './recorded-retirements.ts';

const node = machine('n1', 1);
const { identity, nodeKey } = node;
const changed = (change: BindingChange) => event('BINDING_CHANGED', { identity, change, by: 'ops (2)' });

test.each([1, -1])(
  "a record's retirement applies only if it is later than the binding: %i ms",
  async (ms) => {
    const { bindings, bind, store, clock } = await openNodeKeys();
    await bind(node);
    const at = clock.now() + ms;
    const record = applyEvent(nodeRecord('n1'), changed('RETIRED'), at);
    await bindings.restore(allPartitions, await recordedRetirements(record ? [record] : [], undefined));
    const stored = await readBinding(store, identity);
    expect([stored?.nodeKey, stored?.retired]).toEqual([nodeKey, ms > 0 ? { at, by: 'ops (2)' } : undefined]);
  },
);

test('finds the retirement of a name without a record in the log, unless it was forgotten', async () => {
  const find = (...changes: BindingChange[]) =>
    recordedRetirements([], {
      position: () => ({ logId: '', sequence: changes.length }),
      async *after() {
        yield changes.map((change) => ({ event: changed(change), at: 5, provisioner: '' }));
      },
    });
  expect([(await find('RETIRED')).size, (await find('RETIRED', 'FORGOTTEN')).size]).toEqual([1, 0]);
});

test.each([true, false])(
  'a returning owner reinstates a retirement unless it was forgotten: %s',
  async (isForgotten) => {
    const { bindings, bind, store, eventLog } = await openNodeKeys();
    await bind(node, { retired: { at: 1, by: 'ops-2' } });
    bindings.forget(allPartitions);
    if (isForgotten) await (await openNodeKeys({ store })).bindings.update(identity, () => undefined);
    else await store.delete('bindings', identity, (await store.get('bindings', identity))?.version ?? '');
    eventLog.logId = 'restored';
    await bindings.repair();
    await bindings.restore(allPartitions);
    expect(await store.count('bindings')).toBe(isForgotten ? 0 : 1);
  },
);

test("a returning owner with a fast clock keeps another owner's retirement", async () => {
  const { bindings, bind, store, clock } = await openNodeKeys();
  await clock.advance(60_000);
  await bind(node);
  bindings.forget(allPartitions);
  const other = await openNodeKeys({ store });
  await other.bindings.update(identity, () => undefined);
  await other.bind(node, { retired: { at: 1, by: 'ops-2' } });
  await bindings.restore(allPartitions);
  expect((await readBinding(store, identity))?.retired).toBeDefined();
});

test('a recorded retirement applies to a binding that is dated in the future', async () => {
  const { bindings, store, clock } = await openNodeKeys();
  await store.put('bindings', identity, { nodeKey, changedAt: clock.now() + 3_600_000 }, { ifVersion: null });
  const retired = { at: clock.now(), by: 'ops-2' };
  await bindings.restore(allPartitions, new Map([[identity, retired]]));
  expect((await readBinding(store, identity))?.retired).toEqual(retired);
});

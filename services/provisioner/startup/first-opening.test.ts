import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { machine, openNodeKeys } from '../../../test/support/harnesses/node-keys-harness.ts';
import { checkedInRecord, nodeRecord } from '../../../test/support/node-records.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import type { NodeRecord, RecordedRun } from '../model/node-record.ts';
import type { MemberConfig } from '../settings/cluster.ts';
import { MemoryRecordStore } from '../state/store/local/memory-record-store.ts';
import { runMarkerFile } from '../state/store/local/run-marker.ts';
import { openUnlessLost } from './first-opening.ts';

interface Start {
  readonly siteDirectory?: string;
  readonly member?: MemberConfig;
  readonly record?: Partial<NodeRecord>;
  readonly binding?: object;
}

/** Starts with a store that has never been opened. */
async function isOpenAfter({ record, binding, ...config }: Start): Promise<boolean> {
  const { store, enrolmentSwitch, bind } = await openNodeKeys({ closesEmptyStore: true });
  const records = new MemoryRecordStore();
  const position = { logId: 'first', sequence: 1 };
  if (record) await records.write({ records: [nodeRecord('n1', record)], position, partitions: [] });
  if (binding) await bind(machine('n1', 1), binding);
  await openUnlessLost(config, { keyed: store, records }, enrolmentSwitch);
  return await enrolmentSwitch.allows();
}

test("an empty store opens only at a site's first start", async () => {
  const siteDirectory = temporaryDirectory();
  expect(await isOpenAfter({ siteDirectory })).toBe(true);
  expect(await isOpenAfter({ siteDirectory })).toBe(false);
});

test('an empty store stays closed if the marker cannot be written', async () => {
  const file = join(temporaryDirectory(), 'file');
  writeFileSync(file, '');
  expect(await isOpenAfter({ siteDirectory: file })).toBe(false);
  expect(await isOpenAfter({})).toBe(false);
});

test("a cluster's empty store stays closed, and its directory counts as having run", async () => {
  const siteDirectory = temporaryDirectory();
  expect(await isOpenAfter({ siteDirectory, member: {} as MemberConfig })).toBe(false);
  expect(existsSync(join(siteDirectory, runMarkerFile))).toBe(true);
});

const after = (outcome: string, confirmation?: string) => ({ run: { outcome, confirmation } as RecordedRun });
const configured = after('PROVISIONED', 'CONFIRMED');
const retired = { at: 1, by: 'operator' };

test.each<[string, Start, boolean]>([
  ['configured a node without a key', { record: configured }, true],
  [
    'also retired a name without a key',
    { record: configured, binding: { nodeKey: undefined, retired } },
    true,
  ],
  ['lost the binding of an enrolled node', { record: checkedInRecord('n1', 1, configured) }, false],
  ['a node that has yet to report whether it is enrolled', { record: after('PROVISIONED') }, false],
  ['only deferred machines', { record: after('DEFERRED') }, false],
  ['only the report of a configured node', { record: { state: 'CONFIRMED', expectConfigured: true } }, false],
  ['configured an approved node', { record: configured, binding: { approvedBy: 'operator' } }, false],
  ['retired an approved node', { record: configured, binding: { retired } }, false],
])('a store that has %s', async (_, start, expected) => {
  expect(await isOpenAfter(start)).toBe(expected);
});

import { chmodSync, cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { openTestStores, storeOlderRollouts } from '../../../test/support/store-suite.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';

vi.setConfig({ testTimeout: 120_000 });

async function logIdAfterStart(dataDir: string): Promise<string> {
  const stores = await openTestStores({ dataDir });
  await stores.close();
  return stores.events.logId;
}

function copyOf(dataDir: string): string {
  const copy = temporaryDirectory();
  cpSync(dataDir, copy, { recursive: true, preserveTimestamps: true });
  return copy;
}

test('a copy of data_dir counts as restored once, unless its mark is deleted', async () => {
  const dataDir = temporaryDirectory();
  const original = await logIdAfterStart(dataDir);
  const copy = copyOf(dataDir);
  const restored = await logIdAfterStart(copy);
  expect(restored).not.toBe(original);
  expect(await logIdAfterStart(copy)).toBe(restored);

  const moved = copyOf(dataDir);
  rmSync(join(moved, 'events.head'));
  expect(await logIdAfterStart(moved)).toBe(original);
});

test('the same data_dir at another path and with other modes is not restored', async () => {
  const dataDir = temporaryDirectory();
  const original = await logIdAfterStart(dataDir);
  const mount = join(temporaryDirectory(), 'volume');
  renameSync(dataDir, mount);
  chmodSync(join(mount, 'events'), 0o770);
  expect(await logIdAfterStart(mount)).toBe(original);
});

test('an upgrade from 0.4.0 does not change which rollouts are restored', async () => {
  const dataDir = temporaryDirectory();
  const { logId, converted } = await storeOlderRollouts(dataDir);
  writeFileSync(join(dataDir, 'events.head'), JSON.stringify({ log_id: logId, last: 0 }));
  const { events, keyed } = await openTestStores({ dataDir });
  expect(events.logId).toBe(logId);
  expect(await keyed.list('rollouts', '', 9)).toMatchObject(converted);
});

// Passes the simulated stores through the real snapshot format and the real restore.

import { randomUUID } from 'node:crypto';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import { loadPendingRestore, pendingFiles } from '../../../services/provisioner/restore/pending-restore.ts';
import {
  createKeyedJournal,
  openKeyedJournal,
} from '../../../services/provisioner/state/store/local/keyed-journal.ts';
import {
  createRecordJournal,
  openRecordJournal,
} from '../../../services/provisioner/state/store/local/record-journal.ts';
import { exportEmbedded } from '../../../services/provisioner/state/store/snapshot/export.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { memoryDirectory } from './directory-disk.ts';
import { CopyableKeyedStore } from './keyed-store.ts';
import { MemoryPauseStore } from './pause-store.ts';
import type { SimulatedStorage } from './storage.ts';

export interface Stores {
  readonly keyedStore: CopyableKeyedStore;
  readonly storage: SimulatedStorage;
}

const log = silentLogger();

export async function copyStores({ keyedStore, storage }: Stores): Promise<Stores> {
  return { keyedStore: keyedStore.copy(), storage: await storage.copy() };
}

/**
 * Returns the stores that `slipway restore` makes of a backup.
 *
 * @param replaced the stores that `--force` replaces; undefined on a new host
 */
export async function restoreStores(
  backup: Stores,
  replaced: Stores | undefined,
  clock: Clock,
): Promise<Stores> {
  const folder = memoryDirectory();
  const dataDir = join(folder, 'data');
  mkdirSync(dataDir, { mode: 0o700 });
  if (replaced !== undefined) {
    await createKeyedJournal(dataDir, replaced.keyedStore.contents());
    await createRecordJournal(dataDir, await replaced.storage.records.load(allPartitions));
  }
  await writeRequest(folder, backup);
  await loadPendingRestore(folder, { dataDir, site: 'default', url: undefined, clock, log });

  const journal = await openRecordJournal(dataDir, log);
  const records = await journal.load(allPartitions);
  await journal.close();
  const [position] = records.positions.values();
  const storage = await backup.storage.copy(records);
  // A backup that directly follows a restore has no positions, and then any new ID will do.
  storage.logId = position?.logId ?? randomUUID();
  return { keyedStore: CopyableKeyedStore.of((await openKeyedJournal(dataDir, log)).contents()), storage };
}

async function writeRequest(folder: string, { keyedStore, storage }: Stores): Promise<void> {
  writeFileSync(join(folder, pendingFiles.request), JSON.stringify({ id: 'simulated', force: true }));
  await exportEmbedded(
    {
      log: storage.forExport(),
      keyed: keyedStore,
      records: storage.records,
      pause: new MemoryPauseStore(),
      check: (item) => item,
    },
    async (bytes) => appendFileSync(join(folder, pendingFiles.snapshot), bytes),
  );
}

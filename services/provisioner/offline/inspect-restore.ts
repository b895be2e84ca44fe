// Loads a backup's snapshot into a temporary store, and opens that as a single provisioner does at its start.

import { warningsTo } from '../../../shared/process/config-check.ts';
import { bindingSchema } from '../identity/bindings/bindings.ts';
import { allPartitions } from '../model/partition.ts';
import { loadPendingRestore } from '../restore/pending-restore.ts';
import { openStores } from '../startup/open-stores.ts';
import type { Stores } from '../startup/stores.ts';
import { loadLmdb } from '../state/store/local/lmdb-library.ts';
import {
  attempt,
  type Inspection,
  type InspectionContext,
  inspectSite,
  type Settings,
} from './inspect-site.ts';
import type { ReadSpace } from './inspected-entries.ts';

export interface RestorePaths {
  /** The folder with the snapshot and the request to load it. */
  readonly pendingRestore: string;
  /** A new directory, which takes the place of the settings' store. */
  readonly dataDir: string;
}

export interface StoreFacts {
  readonly boundNames: number;
  readonly retiredNames: number;
  readonly records: number;
}

export interface RestoreInspection extends Inspection {
  /** Undefined if the store failed to load. */
  readonly store: StoreFacts | undefined;
}

/**
 * Runs {@link inspectSite} on the restored store.
 *
 * @throws LmdbLoadError, which is a problem of this host and not of the backup
 */
export async function inspectRestore(
  settings: Settings,
  paths: RestorePaths,
  context: InspectionContext,
): Promise<RestoreInspection> {
  loadLmdb();
  const stores = await attempt(context, 'the store', () => openRestoredStore(settings, paths, context));
  try {
    const store = stores && (await attempt(context, 'the store', () => countEntries(stores)));
    return { store, ...(await inspectSite(settings, stores && spacesOf(stores), context)) };
  } finally {
    await stores?.close();
  }
}

async function openRestoredStore(
  { site, events }: Settings,
  { pendingRestore, dataDir }: RestorePaths,
  { clock, progress, warn }: InspectionContext,
): Promise<Stores> {
  const log = warningsTo('provisioner', warn);
  await loadPendingRestore(pendingRestore, { dataDir, site, url: undefined, clock, log }, progress);
  return await openStores({ data_dir: dataDir, site, events }, { clock, log, instance: 'dry-run' });
}

function spacesOf({ keyed }: Stores): ReadSpace {
  return async function* (space) {
    yield* await keyed.load(space, allPartitions);
  };
}

async function countEntries({ keyed, records }: Stores): Promise<StoreFacts> {
  let boundNames = 0;
  let retiredNames = 0;
  for (const { value } of await keyed.load('bindings', allPartitions)) {
    const binding = bindingSchema.safeParse(value).data;
    // The provisioner treats an invalid entry as a retirement.
    if (binding === undefined || binding.retired !== undefined) retiredNames += 1;
    else if (binding.nodeKey !== undefined) boundNames += 1;
  }
  const counts = await records.count({});
  return { boundNames, retiredNames, records: counts.reduce((sum, { count }) => sum + count, 0) };
}

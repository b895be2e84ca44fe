// Lets commands validate a snapshot, and load it or a data directory into a store that is not in use.

export { readUrlFile } from '../settings/cluster.js';
export { importDataDir } from '../store/import-data-dir.js';
export { readSnapshot } from '../store/snapshot/format.js';
export { storeFiles, withOldStores } from '../store/snapshot/replace-data-dir.js';
export {
  loadPendingRestore,
  pendingFiles,
  type Restored,
  type RestoreRequest,
  type RestoreTarget,
} from '../store/snapshot/restore.js';
export type { Entries } from '../store/snapshot/revocations.js';

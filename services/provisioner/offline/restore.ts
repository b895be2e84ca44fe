// Lets commands validate a snapshot, and load it or a data directory into a store that is not in use.

export {
  addRestoreId,
  loadPendingRestore,
  mergeIntoSnapshot,
  pendingFiles,
  type Restored,
  type RestoreRequest,
  type RestoreTarget,
  StoreExistsError,
} from '../restore/pending-restore.js';
export { readUrlFile } from '../settings/cluster.js';
export { importDataDir } from '../state/store/import-data-dir.js';
export { SnapshotFile, SnapshotParser, type SnapshotSummary } from '../state/store/snapshot/read.js';
export { storeFiles, withOldStores } from '../state/store/snapshot/replace-data-dir.js';
export type { Progress, ReportBytes } from '../state/store/transfer.js';

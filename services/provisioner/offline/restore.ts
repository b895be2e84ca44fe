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
} from '../restore/pending-restore.ts';
export { readUrlFile } from '../settings/cluster.ts';
export { importDataDir } from '../state/store/import-data-dir.ts';
export { SnapshotFile, SnapshotParser, type SnapshotSummary } from '../state/store/snapshot/read.ts';
export { storeFiles, withOldStores } from '../state/store/snapshot/replace-data-dir.ts';
export type { Progress, ReportBytes } from '../state/store/transfer.ts';

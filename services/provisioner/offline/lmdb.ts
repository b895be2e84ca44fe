// Lets a command check that this host can open an event log, before it creates a site.

export { LmdbLoadError, loadLmdb } from '../state/store/local/lmdb-library.ts';

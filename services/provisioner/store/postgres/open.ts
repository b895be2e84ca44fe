// Opens a cluster member's connection pools and the stores that use them.

import type { Secret } from '../../../../shared/trust/secret.js';
import type { NodeRecordStore } from '../node-record-store.js';
import type { SharedLogStore } from '../shared-log-store.js';
import { type Database, DatabaseError } from './database.js';
import { openDatabase, toStartError } from './open-database.js';
import { PostgresLogStore } from './postgres-log-store.js';
import { PostgresPauseStore } from './postgres-pause.js';
import { PostgresRecordStore } from './postgres-records.js';
import type { SeenHead, VerifyOptions } from './verify-head.js';

export interface PostgresOptions extends VerifyOptions {
  readonly url: Secret;
  readonly site: string;
  /** This process's instance ID. */
  readonly instance: string;
  /** The high-water mark of this member's previous process. */
  readonly seen: SeenHead | undefined;
}

export interface PostgresStores {
  readonly database: Database;
  readonly log: SharedLogStore;
  readonly pause: PostgresPauseStore;
  readonly records: NodeRecordStore;
  close(): Promise<void>;
}

/** One connection each for appending, for polling the head and for the pause. */
const writerLimits = { connections: 3, timeoutMs: 5_000 };

/** @throws StartError */
export async function openPostgres(options: PostgresOptions): Promise<PostgresStores> {
  const database = await openDatabase(options.url, options.site);
  const writer = await database.separatePool(writerLimits);
  const close = async () => {
    await Promise.all([database.close(), writer.close()]);
  };
  try {
    const log = await PostgresLogStore.open({ ...options, reader: database, writer }, options.seen);
    const records = new PostgresRecordStore(database, options.instance);
    return { database, log, pause: new PostgresPauseStore(writer), records, close };
  } catch (error) {
    await close();
    throw error instanceof DatabaseError ? toStartError(error) : error;
  }
}

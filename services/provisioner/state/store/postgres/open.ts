// Opens a cluster member's connection pools and the stores that use them.

import type { Secret } from '../../../../../shared/trust/secret.ts';
import type { KeyedStore } from '../keyed-store.ts';
import type { NodeRecordStore } from '../node-record-store.ts';
import type { SharedLogStore } from '../shared-log-store.ts';
import { type Database, DatabaseError, defaultTimeoutMs } from './database.ts';
import { openDatabase, type SchemaOptions, toStartError } from './open-database.ts';
import { hasKeyedData, PostgresKeyedStore } from './postgres-keyed.ts';
import { PostgresLogStore } from './postgres-log-store.ts';
import { PostgresPauseStore } from './postgres-pause.ts';
import { PostgresRecordStore } from './postgres-records.ts';
import type { SeenHead, VerifyOptions } from './verify-head.ts';

export interface PostgresOptions extends VerifyOptions, SchemaOptions {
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
  readonly keyed: KeyedStore<string>;
  /** True if the keyed store had no entry or counter when it was opened. */
  readonly wasKeyedEmpty: boolean;
  close(): Promise<void>;
}

/** One connection each for appending, for polling the head and for the pause. */
const writerLimits = { connections: 3, timeoutMs: defaultTimeoutMs };

/** @throws StartError */
export async function openPostgres(options: PostgresOptions): Promise<PostgresStores> {
  const database = await openDatabase(options.url, options.site, options);
  const writer = await database.separatePool(writerLimits);
  const keyed = await PostgresKeyedStore.open(database);
  const close = async () => {
    await Promise.all([database.close(), writer.close(), keyed.close()]);
  };
  try {
    const log = await PostgresLogStore.open({ ...options, reader: database, writer }, options.seen);
    const records = new PostgresRecordStore(database, options.instance);
    const wasKeyedEmpty = !(await hasKeyedData(database));
    return { database, log, pause: new PostgresPauseStore(writer), records, keyed, wasKeyedEmpty, close };
  } catch (error) {
    await close();
    throw error instanceof DatabaseError ? toStartError(error) : error;
  }
}

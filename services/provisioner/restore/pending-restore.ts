// Loads a pending restore into data_dir or PostgreSQL, exactly once. `slipway restore` calls it if it can reach the
// store, and the provisioner at start. The provisioner cannot delete the request, so the store records its ID.

import { randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { messageOf } from '../../../shared/errors.js';
import { StartError } from '../../../shared/process/start-error.js';
import type { Secret } from '../../../shared/trust/secret.js';
import type { KeyedRow } from '../store/keyed-rows.js';
import { type SiteKey, siteSpace } from '../store/keyed-store.js';
import { prepareDataDir } from '../store/local/data-dir.js';
import type { OpenOptions } from '../store/local/open.js';
import { Database, DatabaseError, type Queryable } from '../store/postgres/database.js';
import { copyInto, type ImportSource, inBulkTransaction, lockSchema } from '../store/postgres/import.js';
import { checkServer, migrate, toStartError } from '../store/postgres/open-database.js';
import { hasKeyedData } from '../store/postgres/postgres-keyed.js';
import { parseStored } from '../store/postgres/record-format.js';
import { type Entries, entriesSchema, readEvents, readSnapshot } from '../store/snapshot/format.js';
import {
  buildStores,
  installStores,
  restoreIdIn,
  restoreMarker,
  withOldStores,
} from '../store/snapshot/replace-data-dir.js';
import { mergeForRestore } from './merge.js';

/** The files in the folder of a pending restore. */
export const pendingFiles = { request: 'request.json', snapshot: 'store.jsonl' } as const;

const requestSchema = z.object({
  /** Unique. It has only digits, small letters and underscores, because it is part of the replaced store's name. */
  id: z.string().regex(/^[0-9a-z_]{1,40}$/),
  /** Allows replacing a store that has data. */
  force: z.boolean().default(false),
  /** The surviving entries of the replaced site's store, which may be in another place than the new one. */
  revocations: entriesSchema.optional(),
});

export type RestoreRequest = Readonly<z.output<typeof requestSchema>>;

const restoreIdKey: SiteKey = 'restore';

export interface RestoreTarget extends OpenOptions {
  /** Undefined for a single provisioner. */
  readonly url: Secret | undefined;
}

/** The places of the new store and of the one that it replaced, for messages. */
export interface Restored {
  readonly store: string;
  readonly replaced: string | undefined;
}

/** Returns the new store's content. `old` is undefined if the present store is empty. */
type Prepare = (store: string, old: Entries | undefined) => Promise<ImportSource>;

/**
 * Returns undefined if the restore was loaded before.
 *
 * @throws StartError, and leaves the store as it was
 */
export async function loadPendingRestore(
  folder: string,
  target: RestoreTarget,
): Promise<Restored | undefined> {
  try {
    const { id, force, revocations } = await readRequest(folder);
    const prepare: Prepare = (store, old) => {
      if (old !== undefined && !force)
        throw new StartError(
          `${store} already has a store; to replace it and keep a copy, repeat "slipway restore" with --force`,
        );
      const replaced = [revocations, old].filter((each) => each !== undefined);
      return sourceOf(join(folder, pendingFiles.snapshot), id, replaced);
    };
    await installStores(target.dataDir);
    if (restoreIdIn(target.dataDir) === id) return undefined;
    if (target.url === undefined) return await intoDataDir(target, id, prepare);
    const database = await Database.create(target.url, target.site);
    const restored = await checkServer(database)
      .then(() => inBulkTransaction(database, (each) => intoSchema(each, database.address, id, prepare)))
      .finally(() => database.close());
    // The database's own record of the ID would not survive a later restore. It suffices if this write fails.
    await writeFile(join(target.dataDir, restoreMarker), id).catch(() => {});
    return restored;
  } catch (cause) {
    if (cause instanceof StartError) throw cause;
    if (cause instanceof DatabaseError) throw toStartError(cause);
    throw new StartError(`cannot load the store from ${folder}: ${messageOf(cause)}`, { cause });
  }
}

async function readRequest(folder: string): Promise<RestoreRequest> {
  const text = await readFile(join(folder, pendingFiles.request), 'utf8');
  const request = requestSchema.safeParse(JSON.parse(text)).data;
  if (request === undefined) throw new Error(`${pendingFiles.request} is damaged; repeat "slipway restore"`);
  return request;
}

async function sourceOf(path: string, id: string, replaced: readonly Entries[]): Promise<ImportSource> {
  const { removed, last, counters, pause, positions, ...entries } = await readSnapshot(path);
  const { rows, records } = mergeForRestore(entries, replaced, id);
  const logId = randomUUID();
  return {
    log: { logId, removed, last, batches: readEvents(path, removed) },
    records: {
      records,
      positions: new Map(
        [...positions].map(([partition, at]) => [partition, { logId, sequence: Math.min(at, last) }]),
      ),
    },
    keyed: { rows, counters },
    pause,
    // A webhook without a cursor starts at the end of the log.
    webhooks: new Map(),
  };
}

async function intoDataDir(target: OpenOptions, id: string, prepare: Prepare): Promise<Restored> {
  const { dataDir } = target;
  await withOldStores(target, async (old) => {
    const source = await prepare(dataDir, old);
    await prepareDataDir(dataDir);
    await buildStores(target, source, id);
  });
  return { store: dataDir, replaced: await installStores(dataDir) };
}

async function intoSchema(
  transaction: Queryable,
  address: string,
  id: string,
  prepare: Prepare,
): Promise<Restored | undefined> {
  const { schema } = transaction;
  // The migration's lock also makes members that start together take turns.
  await migrate(transaction, { excludeReleased: false });
  const marker = `select from ${schema}.keyed where space = $1 and key = $2 and value = $3`;
  const markers = await transaction.query(marker, [siteSpace, restoreIdKey, JSON.stringify(id)]);
  if (markers.length > 0) return undefined;
  const { used, live } = await lockSchema(transaction);
  if (live !== null) throw new StartError(`the cluster has running members: ${live}; stop them first`);
  const old = used || (await hasKeyedData(transaction)) ? await entriesOf(transaction) : undefined;
  const store = `the schema ${schema} at ${address}`;
  const aside = `slipway_replaced_${id}`;
  const source = await prepare(store, old);
  if (old !== undefined) {
    await transaction.query(`alter schema ${schema} rename to ${aside}`);
    await migrate(transaction, { excludeReleased: false });
  }
  await copyInto(transaction, source);
  return { store, replaced: old && `the schema ${aside}` };
}

async function entriesOf({ schema, query }: Queryable): Promise<Entries> {
  const rows = await query<KeyedRow>(`select space, key, version, value from ${schema}.keyed`);
  const records = await query<{ record: string }>(`select record from ${schema}.node_records`);
  return { rows, records: records.map(({ record }) => parseStored(record)) };
}

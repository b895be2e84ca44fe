// Loads a pending restore into data_dir or PostgreSQL, exactly once. `slipway restore` calls it if it can reach the
// store, and the provisioner at start. The provisioner cannot delete the request, so the store records its ID.

import { randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../../shared/errors.js';
import { StartError } from '../../../../shared/process/start-error.js';
import type { Secret } from '../../../../shared/trust/secret.js';
import { type KeyedRow, newRow } from '../keyed-rows.js';
import { prepareDataDir } from '../local/data-dir.js';
import type { OpenOptions } from '../local/open.js';
import { Database, DatabaseError, type Queryable } from '../postgres/database.js';
import { copyInto, type ImportSource, inBulkTransaction, lockSchema } from '../postgres/import.js';
import { checkServer, migrate, toStartError } from '../postgres/open-database.js';
import { hasKeyedData } from '../postgres/postgres-keyed.js';
import { parseStored } from '../postgres/record-format.js';
import { readEvents, readSnapshot } from './format.js';
import { buildStores, installStores, restoreIdIn, restoreMarker, withOldStores } from './replace-data-dir.js';
import { type Entries, revocationsIn, withRevocations } from './revocations.js';

/** The files in the folder of a pending restore. */
export const pendingFiles = { request: 'request.json', snapshot: 'store.jsonl' } as const;

export interface RestoreRequest {
  /** Unique. It has only digits, small letters and underscores, because it is part of the replaced store's name. */
  readonly id: string;
  /** Allows replacing a store that has data. */
  readonly force: boolean;
  /** From the replaced site's store, which may be in another place than the new one. */
  readonly revocations?: Entries | undefined;
}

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
    const { id, force, revocations }: RestoreRequest = JSON.parse(
      await readFile(join(folder, pendingFiles.request), 'utf8'),
    );
    if (!/^[0-9a-z_]{1,40}$/.test(id ?? '')) throw new Error(`${pendingFiles.request} has no valid ID`);
    const prepare: Prepare = (store, old) => {
      if (old !== undefined && force !== true)
        throw new StartError(
          `${store} already has a store; to replace it and keep a copy, repeat "slipway restore" with --force`,
        );
      return sourceOf(join(folder, pendingFiles.snapshot), id, [revocations, old]);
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

async function sourceOf(
  path: string,
  id: string,
  replaced: readonly (Entries | undefined)[],
): Promise<ImportSource> {
  const { removed, last, counters, pause, positions, ...entries } = await readSnapshot(path);
  const { rows, records } = replaced.filter((each) => each !== undefined).reduce(withRevocations, entries);
  const logId = randomUUID();
  // Enrolment is open only while its entry names the log, or is absent.
  const own = Object.entries({ enrolment: { logId: '' }, restore: id }).map(([key, value]) =>
    newRow('site', key, value, { ifVersion: null }),
  );
  const others = rows.filter((row) => !own.some(({ space, key }) => row.space === space && row.key === key));
  return {
    log: { logId, removed, last, batches: readEvents(path, removed) },
    records: {
      records,
      positions: new Map(
        [...positions].map(([partition, at]) => [partition, { logId, sequence: Math.min(at, last) }]),
      ),
    },
    keyed: { rows: [...others, ...own], counters },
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
  const marker = `select from ${schema}.keyed where space = 'site' and key = 'restore' and value = $1`;
  if ((await transaction.query(marker, [JSON.stringify(id)])).length > 0) return undefined;
  const { used, live } = await lockSchema(transaction);
  if (live !== null) throw new StartError(`the cluster has running members: ${live}; stop them first`);
  const old = used || (await hasKeyedData(transaction)) ? await revocationsOf(transaction) : undefined;
  const [store, aside] = [`the schema ${schema} at ${address}`, `slipway_replaced_${id}`];
  const source = await prepare(store, old);
  if (old !== undefined) {
    await transaction.query(`alter schema ${schema} rename to ${aside}`);
    await migrate(transaction, { excludeReleased: false });
  }
  await copyInto(transaction, source);
  return { store, replaced: old && `the schema ${aside}` };
}

async function revocationsOf({ schema, query }: Queryable): Promise<Entries> {
  const rows = await query<KeyedRow>(`select space, key, version, value from ${schema}.keyed`);
  const records = await query<{ record: string }>(`select record from ${schema}.node_records`);
  return revocationsIn({ rows, records: records.map(({ record }) => parseStored(record)) });
}

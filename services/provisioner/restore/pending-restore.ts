// Loads a pending restore into data_dir or PostgreSQL, exactly once. `slipway restore` calls it if it can reach the
// store, and the provisioner at start. The provisioner cannot delete the request, so the store records its ID.

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as z from 'zod';
import { messageOf } from '../../../shared/errors.ts';
import { withStagedFile } from '../../../shared/files/replace-file.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import { newRow } from '../state/store/keyed-rows.ts';
import { type SiteKey, siteSpace } from '../state/store/keyed-store.ts';
import { prepareDataDir } from '../state/store/local/data-dir.ts';
import { readHeadMarks } from '../state/store/local/high-water-mark.ts';
import { fileName as keyedFileName } from '../state/store/local/keyed-journal.ts';
import { hasWritten } from '../state/store/local/keyed-scan.ts';
import type { OpenOptions } from '../state/store/local/open.ts';
import { withJournals } from '../state/store/local/scan-journals.ts';
import { Database, DatabaseError, type Queryable } from '../state/store/postgres/database.ts';
import { copyInto, inBulkTransaction, lockSchema } from '../state/store/postgres/import.ts';
import { checkServer, migrate, toStartError } from '../state/store/postgres/open-database.ts';
import { hasKeyedData } from '../state/store/postgres/postgres-keyed.ts';
import { readEntries } from '../state/store/snapshot/export.ts';
import { entriesSchema, writeSnapshot } from '../state/store/snapshot/format.ts';
import { SnapshotFile } from '../state/store/snapshot/read.ts';
import {
  type BuildOptions,
  buildStores,
  installStores,
  restoreIdIn,
  restoreMarker,
  withOldStores,
} from '../state/store/snapshot/replace-data-dir.ts';
import { type ImportSource, noProgress, type Progress, type StoreReader } from '../state/store/transfer.ts';
import { mergeForRestore, mergeStores } from './merge.ts';

/** The files in the folder of a pending restore. */
export const pendingFiles = { request: 'request.json', snapshot: 'store.jsonl' } as const;

const requestSchema = z.object({
  /** Unique. It has only digits, small letters and underscores, because it is part of the replaced store's name. */
  id: z.string().regex(/^[0-9a-z_]{1,40}$/),
  /** Allows replacing a store that has data. */
  force: z.boolean().default(false),
  /** The surviving entries of the replaced site's store, in a request of 0.4.0. */
  revocations: entriesSchema.optional(),
});

export type RestoreRequest = Readonly<z.output<typeof requestSchema>>;

const restoreIdKey: SiteKey = 'restore';

export interface RestoreTarget extends BuildOptions {
  /** Undefined for a single provisioner. */
  readonly url: Secret | undefined;
}

/** The places of the new store and of the one that it replaced, for messages. */
export interface Restored {
  readonly store: string;
  readonly replaced: string | undefined;
}

/** The target has data, and the request does not allow replacing it. */
export class StoreExistsError extends StartError {
  readonly store: string;

  constructor(store: string) {
    super(
      `${store} already has a store; to replace it and keep a copy, repeat "slipway restore" with --force`,
    );
    this.store = store;
  }
}

interface PendingRestore extends RestoreRequest {
  /** Unix milliseconds. */
  readonly at: number;
  readonly snapshot: SnapshotFile;
  readonly progress: Progress;
}

/**
 * Returns undefined if the restore was loaded before.
 *
 * @throws StartError, and leaves the store as it was
 */
export async function loadPendingRestore(
  folder: string,
  target: RestoreTarget,
  progress: Progress = noProgress,
): Promise<Restored | undefined> {
  try {
    const snapshot = new SnapshotFile(join(folder, pendingFiles.snapshot));
    const restore: PendingRestore = {
      ...(await readRequest(folder)),
      at: target.clock.now(),
      snapshot,
      progress,
    };
    const { id } = restore;
    await installStores(target.dataDir);
    if (restoreIdIn(target.dataDir) === id) return undefined;
    if (target.url === undefined) return await intoDataDir(target, restore);
    const database = await Database.create(target.url, target.site);
    const restored = await checkServer(database)
      .then(() =>
        inBulkTransaction(database, (each) => intoSchema(each, database.address, restore), progress.signal),
      )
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

/**
 * Rewrites a snapshot with the entries of a data_dir that outlast a restore, for a new store in another place.
 *
 * @throws StartError, or a system error
 */
export async function mergeIntoSnapshot(
  path: string,
  replaced: OpenOptions,
  progress: Progress,
): Promise<void> {
  const snapshot = new SnapshotFile(path);
  await withReplacedJournals(replaced, progress, async (read) => {
    const merged = await mergeStores((report) => snapshot.read(report), read, progress);
    await withStagedFile(path, { mode: 0o600 }, async (file, commit) => {
      await writeSnapshot(merged(progress.step('Merging the stores')), (bytes) => file.appendFile(bytes));
      await commit();
    });
  });
}

/** Reads the intact entries of the store that a restore replaces, and warns if it has lost writes. */
async function withReplacedJournals(
  { dataDir, log }: OpenOptions,
  progress: Progress,
  use: (read: StoreReader) => Promise<void>,
): Promise<void> {
  const marks = await readHeadMarks(dataDir);
  await withJournals({ dataDir, log, marks, salvages: true }, progress, ({ read, isBehind }) => {
    if (isBehind)
      log.warn(
        { event: 'store_damaged', file: keyedFileName },
        `the replaced ${keyedFileName} has lost writes, so the restore cannot keep every revocation since the backup; repeat those`,
      );
    return use(read);
  });
}

/** Adds a restore's ID to a snapshot that is loaded under another ID, so that the store's lineage has both. */
export async function addRestoreId(path: string, id: string): Promise<void> {
  const rows = [newRow(siteSpace, restoreIdKey, id, { ifVersion: null })];
  // The parser skips the earlier last line.
  await writeSnapshot(Readable.from([{ rows }]), (bytes) => appendFile(path, bytes));
}

async function readRequest(folder: string): Promise<RestoreRequest> {
  const text = await readFile(join(folder, pendingFiles.request), 'utf8');
  const request = requestSchema.safeParse(JSON.parse(text)).data;
  if (request === undefined) throw new Error(`${pendingFiles.request} is damaged; repeat "slipway restore"`);
  return request;
}

function assertForced({ force }: RestoreRequest, store: string): void {
  if (!force) throw new StoreExistsError(store);
}

/** Returns the new store's content. */
function sourceOf(restore: PendingRestore, old?: StoreReader): ImportSource {
  const { snapshot, revocations, progress } = restore;
  const replaced: StoreReader[] = [];
  if (revocations !== undefined) replaced.push(() => Readable.from([revocations]));
  if (old !== undefined) replaced.push(old);
  const logId = randomUUID();
  return {
    logId,
    batches: mergeForRestore((report) => snapshot.read(report), replaced, restore, progress),
    // A webhook without a cursor starts at the end of the log.
    webhooks: new Map(),
    head: () => {
      const { removed, last, pause, positions: sequences } = snapshot.summary;
      const positions = new Map(
        [...sequences].map(([partition, at]) => [partition, { logId, sequence: Math.min(at, last) }]),
      );
      return { removed, last, pause, positions };
    },
  };
}

async function intoDataDir(target: BuildOptions, restore: PendingRestore): Promise<Restored | undefined> {
  const { dataDir } = target;
  // Otherwise the loss of the marker would load the backup again, over all later changes.
  if (await hasWritten(dataDir, { space: siteSpace, key: restoreIdKey, value: JSON.stringify(restore.id) })) {
    await writeFile(join(dataDir, restoreMarker), restore.id).catch(() => {});
    return undefined;
  }
  const isNew = !existsSync(dataDir);
  try {
    await withOldStores(target, async (isUsed) => {
      if (isUsed) assertForced(restore, dataDir);
      await prepareDataDir(dataDir);
      await withReplacedJournals(target, restore.progress, (read) =>
        buildStores(target, sourceOf(restore, read), restore.id),
      );
    });
  } catch (error) {
    if (isNew) await rmdir(dataDir).catch(() => {});
    throw error;
  }
  return { store: dataDir, replaced: await installStores(dataDir) };
}

async function intoSchema(
  transaction: Queryable,
  address: string,
  restore: PendingRestore,
): Promise<Restored | undefined> {
  const { schema } = transaction;
  const { id } = restore;
  // The migration's lock also makes members that start together take turns.
  await migrate(transaction, { excludeReleased: false });
  const marker = `select from ${schema}.keyed where space = $1 and key = $2 and value = $3`;
  const markers = await transaction.query(marker, [siteSpace, restoreIdKey, JSON.stringify(id)]);
  if (markers.length > 0) return undefined;
  const { used, live } = await lockSchema(transaction);
  if (live !== null) throw new StartError(`the cluster has running members: ${live}; stop them first`);
  const store = `the schema ${schema} at ${address}`;
  if (!used && !(await hasKeyedData(transaction))) {
    await copyInto(transaction, sourceOf(restore));
    return { store, replaced: undefined };
  }
  assertForced(restore, store);
  const aside = `slipway_replaced_${id}`;
  await transaction.query(`alter schema ${schema} rename to ${aside}`);
  await migrate(transaction, { excludeReleased: false });
  const old: StoreReader = (report) => readEntries({ ...transaction, schema: aside }, report);
  await copyInto(transaction, sourceOf(restore, old));
  return { store, replaced: `the schema ${aside}` };
}

// Gets a snapshot of a site's store from its provisioner or, if that cannot serve one, from data_dir or the database.

import { existsSync } from 'node:fs';
import { appendFile, writeFile } from 'node:fs/promises';
import { status } from '@grpc/grpc-js';
import { SettingsError } from '../../../client/settings-error.js';
import { pendingRestoreFolder } from '../../../services/provisioner/config.js';
import {
  hasKeyedJournal,
  openKeyedJournal,
} from '../../../services/provisioner/store/local/keyed-journal.js';
import {
  hasEmbeddedLog,
  LogInUseError,
  openExistingStore,
} from '../../../services/provisioner/store/local/open.js';
import { PauseFile } from '../../../services/provisioner/store/local/pause-file.js';
import { openRecordJournal } from '../../../services/provisioner/store/local/record-journal.js';
import { Database } from '../../../services/provisioner/store/postgres/database.js';
import { exportDatabase, exportEmbedded } from '../../../services/provisioner/store/snapshot/export.js';
import type { SnapshotSink } from '../../../services/provisioner/store/snapshot/format.js';
import { messageOf } from '../../../shared/errors.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { CommandError, exitCodes } from '../../command-error.js';
import { withProvisioner } from '../../connection/connect.js';
import { toCommandError } from '../../connection/failure.js';
import type { ConnectionOptions } from '../../connection/options.js';
import type { Terminal } from '../../terminal.js';
import { contextOf } from '../context.js';
import { layoutOf, siteFile } from '../files.js';
import { readSettings } from '../settings.js';
import { exportStore } from './export-store.js';
import { isWithin } from './site-contents.js';
import { storeOf } from './site-store.js';

export interface StoreSource {
  /** For messages. */
  readonly from: string;
  readonly leftOut: readonly string[];
  /** True if the site has no store yet, so that the snapshot is empty. */
  readonly isAbsent?: boolean;
}

/** Writes the snapshot to `path`. @throws CommandError */
export async function readStore(
  site: string,
  path: string,
  options: ConnectionOptions,
  terminal: Terminal,
): Promise<StoreSource> {
  const newSink = async (): Promise<SnapshotSink> => {
    await writeFile(path, '', { mode: 0o600 });
    return (bytes) => appendFile(path, bytes);
  };
  try {
    return await fromProvisioner(connectionTo(site, options, terminal), terminal, await newSink());
  } catch (error) {
    if (!isUnserved(error)) throw error;
    const source = await directly(site, terminal, await newSink()).catch((cause: unknown) => {
      const message = `no backup was written: ${messageOf(error)}\nThe store cannot be read directly either: ${messageOf(cause)}`;
      throw new CommandError(message, { cause, exitCode: exitCodes.unreachable });
    });
    terminal.err(`warning: the store was read directly: ${messageOf(error)}\n`);
    return source;
  }
}

/** The provisioner is stopped or too old, or the certificates have expired. */
function isUnserved(error: unknown): boolean {
  if (!(error instanceof CommandError)) return error instanceof SettingsError;
  return (
    error.exitCode === exitCodes.unreachable ||
    (error.cause instanceof RpcError && error.cause.code === status.UNIMPLEMENTED)
  );
}

/** Ignores the current context, and trusts the site's own CA, so that the store cannot come from another site. */
function connectionTo(site: string, options: ConnectionOptions, { env }: Terminal): ConnectionOptions {
  const [own, settings] = [contextOf(site), readSettings(site, 'provisioner')];
  if (settings.get('tls.mode') === 'insecure')
    return { provisioner: own.provisioner, insecure: true, ...options };
  const tlsCa = existsSync(own.tls_ca) ? own.tls_ca : (settings.get('tls.ca') ?? own.tls_ca);
  if (options.context !== undefined) return { tlsCa, ...options };
  const identity = !env.SLIPWAY_TLS_CERT &&
    existsSync(own.tls_key) && { tlsCert: own.tls_cert, tlsKey: own.tls_key };
  return { provisioner: env.SLIPWAY_PROVISIONER || own.provisioner, tlsCa, ...identity, ...options };
}

function fromProvisioner(
  options: ConnectionOptions,
  terminal: Terminal,
  sink: SnapshotSink,
): Promise<StoreSource> {
  return withProvisioner(options, terminal, async ({ transport, target }) => {
    try {
      for await (const bytes of exportStore(transport, target.timeoutMs)) await sink(bytes);
      return { from: `the provisioner at ${transport.address}`, leftOut: [] };
    } catch (error) {
      throw error instanceof RpcError ? toCommandError(error, target) : error;
    }
  });
}

async function directly(site: string, terminal: Terminal, sink: SnapshotSink): Promise<StoreSource> {
  const store = storeOf(site, terminal);
  const { url, dataDir } = store;
  if (url !== undefined) {
    const database = await Database.create(url, store.site);
    await exportDatabase(database, sink).finally(() => database.close());
    return { from: `PostgreSQL at ${database.address}`, leftOut: [] };
  }
  if (layoutOf(site) === 'compose') throw new Error('it is on a volume. Run "docker compose up -d" first.');
  const isAbsent =
    isWithin(site, dataDir) && ![dataDir, siteFile(site, pendingRestoreFolder)].some(existsSync);
  if (!isAbsent && !hasEmbeddedLog(dataDir) && !hasKeyedJournal(dataDir))
    throw new Error(`${dataDir} has no store that this user can read. Start the provisioner first.`);
  const leftOut: string[] = [];
  // The journals are only appended to or replaced, so they can be read without the log's lock.
  const log = await openExistingStore(store).catch((error: unknown) => {
    const why = error instanceof LogInUseError ? 'the running provisioner has locked them' : messageOf(error);
    leftOut.push(
      isAbsent
        ? `THE STORE: ${dataDir} does not exist, as in a site that has never run`
        : `the events: ${why}`,
    );
    return undefined;
  });
  try {
    const records = await openRecordJournal(dataDir, store.log);
    const keyed = await openKeyedJournal(dataDir, store.log);
    await exportEmbedded({ log, records, keyed, pause: new PauseFile(dataDir) }, sink);
    return { from: dataDir, leftOut, isAbsent };
  } finally {
    await log?.close();
  }
}

// Gets a snapshot of a site's store from its provisioner or, if that cannot serve one, from data_dir or the database.

import { existsSync } from 'node:fs';
import { type ServiceError, status } from '@grpc/grpc-js';
import { assertRestoredSite } from '../../../client/restore-check.ts';
import { SettingsError } from '../../../client/settings-error.ts';
import type { Transport } from '../../../client/transport.ts';
import { pendingRestoreFolder } from '../../../services/provisioner/config.ts';
import {
  exportFromDatabase,
  exportFromDataDir,
  hasStore,
  type SnapshotSink,
} from '../../../services/provisioner/offline/export.ts';
import type { ReadSpace } from '../../../services/provisioner/offline/inspected-entries.ts';
import {
  type Progress,
  SnapshotParser,
  type SnapshotSummary,
} from '../../../services/provisioner/offline/restore.ts';
import { messageOf } from '../../../shared/errors.ts';
import { BackupServiceService } from '../../../shared/gen/slipway/provisioner/v1/backup.ts';
import { fromServiceError, RpcError } from '../../../shared/grpc/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { CommandError, exitCodes } from '../../command-error.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { toCommandError } from '../../connection/failure.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import type { Spool, Spooled } from '../../files/spool.ts';
import type { Terminal } from '../../terminal.ts';
import { isOnKubernetes, layoutOf, siteFile } from '../layout.ts';
import { connectionTo } from '../own-connection.ts';
import { readEnrolment } from '../settings.ts';
import { assertWithinLimits } from './limits.ts';
import { storeOf } from './site-store.ts';
import type { StoreExcerpt } from './store-excerpt.ts';

export interface ServedBy {
  readonly connection: ConnectionOptions;
  /** The IDs of the restores that the provisioner has loaded. */
  readonly restoreIds: readonly string[];
  /** When it started, in Unix milliseconds. Undefined if it lacks a secret or their key. */
  readonly workingSince: number | undefined;
}

interface StoreSource {
  /** For messages. */
  readonly from: string;
  readonly leftOut: readonly string[];
  /** Set if the store has lost acknowledged writes. */
  readonly loss?: string | undefined;
  /** True if the site has no store yet, so that the snapshot is empty. */
  readonly isAbsent?: boolean;
  /** True if the store is closed as a new one, so that it may replace a lost one. */
  readonly isNew?: boolean;
  /** True if nothing shows that a provisioner is using the store, so that it may be an old copy. */
  readonly isOffline?: boolean;
  /** Set if a provisioner served the snapshot. */
  readonly served?: ServedBy;
}

export interface SpooledStore extends StoreSource {
  readonly snapshot: Spooled;
  readonly summary: SnapshotSummary;
  /** The time of the last event or, without events, of the newest node record, in Unix milliseconds. */
  readonly lastEntryAt: number | undefined;
  readonly readSpace: ReadSpace;
}

const secretProblems = ['SECRET_MISSING', 'SECRETS_KEY'];

/** Validates the snapshot while it adds it to the spool. @throws CommandError, StartError */
export async function readStore(
  site: string,
  spool: Spool,
  excerpt: StoreExcerpt,
  options: ConnectionOptions,
  terminal: Terminal,
  progress: Progress,
): Promise<SpooledStore> {
  let parser = new SnapshotParser();
  let lastEventAt: number | undefined;
  let newestRecordAt: number | undefined;
  const newSink = async (): Promise<SnapshotSink> => {
    spool.discardPart();
    excerpt.discard();
    parser = new SnapshotParser();
    lastEventAt = undefined;
    newestRecordAt = undefined;
    const report = progress.step('Reading the store');
    return async (bytes) => {
      const { rows = [], events = [], records = [] } = parser.push(bytes);
      excerpt.add(rows);
      lastEventAt = events.at(-1)?.at ?? lastEventAt;
      for (const { updatedAt } of records) if (updatedAt > (newestRecordAt ?? 0)) newestRecordAt = updatedAt;
      spool.append(bytes);
      assertWithinLimits({ storeBytes: spool.partBytes });
      report(spool.partBytes);
    };
  };
  const source = await fromAnySource(site, newSink, options, terminal, progress);
  const summary = parser.finish();
  // A provisioner also knows the setting if that is in its environment.
  const closesEmptyStore = readEnrolment(site).empty_store === 'closed';
  const isNew = source.isNew ?? (closesEmptyStore && !summary.hasEnrolment);
  const lastEntryAt = lastEventAt ?? newestRecordAt;
  return { ...source, isNew, snapshot: spool.endPart(), summary, lastEntryAt, readSpace: excerpt.finish() };
}

async function fromAnySource(
  site: string,
  newSink: () => Promise<SnapshotSink>,
  options: ConnectionOptions,
  terminal: Terminal,
  progress: Progress,
): Promise<StoreSource> {
  try {
    return await fromProvisioner(connectionTo(site, options, terminal), terminal, await newSink());
  } catch (error) {
    if (!isUnserved(error)) throw error;
    const source = await directly(site, terminal, await newSink(), progress).catch((cause: unknown) => {
      if (cause instanceof CommandError) throw cause;
      const message = `no backup was written: ${messageOf(error)}\nThe store cannot be read directly either: ${messageOf(cause)}`;
      throw new CommandError(message, { cause, exitCode: exitCodes.unreachable });
    });
    terminal.err(`warning: the store was read directly: ${messageOf(error)}\n`);
    return source;
  }
}

/** The provisioner is stopped, or the certificates have expired. */
function isUnserved(error: unknown): boolean {
  if (!(error instanceof CommandError)) return error instanceof SettingsError;
  return error.exitCode === exitCodes.unreachable;
}

function fromProvisioner(
  options: ConnectionOptions,
  terminal: Terminal,
  sink: SnapshotSink,
): Promise<StoreSource> {
  return withProvisioner(options, terminal, async ({ transport, target, client, call }) => {
    try {
      const answer = await call(client.getStatus, {});
      if (target.restore) assertRestoredSite(target.restore, transport.address, answer);
      for await (const bytes of exportStore(transport, target.timeoutMs)) await sink(bytes);
      const from = `the provisioner at ${transport.address}`;
      const lacksSecrets = answer.siteProblems?.problems.some(({ kind }) => secretProblems.includes(kind));
      const workingSince = lacksSecrets ? undefined : answer.startedAt?.getTime();
      const served = { connection: options, restoreIds: answer.restores?.ids ?? [], workingSince };
      return { from, leftOut: [], isNew: answer.nodeKeys?.storeIsNew === true, served };
    } catch (error) {
      throw error instanceof RpcError ? toCommandError(error, target) : error;
    }
  });
}

async function directly(
  site: string,
  terminal: Terminal,
  sink: SnapshotSink,
  progress: Progress,
): Promise<StoreSource> {
  if (isOnKubernetes(site))
    throw new Error('it is in the cluster. Start the provisioner, or pass its address with --provisioner.');
  const store = storeOf(site, terminal);
  const { url, dataDir } = store;
  if (url !== undefined) {
    const address = await exportFromDatabase(url, store, sink);
    return { from: `PostgreSQL at ${address}`, leftOut: [], isOffline: true };
  }
  if (layoutOf(site) === 'compose') throw new Error('it is on a volume. Run "docker compose up -d" first.');
  const isAbsent =
    isWithin(dataDir, site) && ![dataDir, siteFile(site, pendingRestoreFolder)].some(existsSync);
  if (!isAbsent && !hasStore(dataDir))
    throw new Error(`${dataDir} has no store that this user can read. Start the provisioner first.`);
  const { whyNoEvents, isInUse, loss } = await exportFromDataDir(store, sink, progress);
  if (isAbsent)
    return {
      from: dataDir,
      leftOut: [`THE STORE: ${dataDir} does not exist, as in a site that has never run`],
      isAbsent,
    };
  const leftOut = whyNoEvents === undefined ? [] : [`the events: ${whyNoEvents}`];
  if (loss !== undefined) leftOut.push(`THE LATEST CHANGES: ${loss}`);
  return { from: dataDir, leftOut, loss, isOffline: !isInUse };
}

/**
 * Yields the parts of the snapshot. It tries the next address only before the first part.
 *
 * @param timeoutMs the longest wait for each part
 * @throws RpcError
 */
async function* exportStore(transport: Transport, timeoutMs: number): AsyncGenerator<Buffer, void> {
  for (let untried = transport.addresses.length - 1; ; untried--) {
    const { address } = transport;
    try {
      for await (const data of partsFrom(transport, address, timeoutMs)) {
        untried = 0;
        yield data;
      }
      return;
    } catch (cause) {
      const error = cause instanceof RpcError ? cause : fromServiceError(cause as ServiceError);
      if (untried === 0) throw error;
      transport.failOver(address, error);
    }
  }
}

async function* partsFrom(
  transport: Transport,
  address: string,
  timeoutMs: number,
): AsyncGenerator<Buffer, void> {
  const stream = await transport.stream(address, BackupServiceService.exportStore, {}, { timeoutMs });
  // Cancelling emits an error, possibly after the loop has ended.
  stream.on('error', () => {});
  const expire = () => stream.destroy(new RpcError(status.DEADLINE_EXCEEDED, 'no answer in time'));
  let timer = setTimeout(expire, timeoutMs);
  try {
    for await (const { data } of stream) {
      clearTimeout(timer);
      yield data;
      timer = setTimeout(expire, timeoutMs);
    }
  } finally {
    clearTimeout(timer);
    stream.cancel();
  }
}

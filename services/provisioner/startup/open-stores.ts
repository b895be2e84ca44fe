// Opens the provisioner's storage. No other code depends on which implementation it gets.

import { eventEncoder } from '../api/convert-event.ts';
import type { ProvisionerConfig } from '../config.ts';
import type { Runtime } from '../model/runtime.ts';
import { loggedProgress } from '../restore/logged-progress.ts';
import { loadPendingRestore } from '../restore/pending-restore.ts';
import type { MemberConfig } from '../settings/cluster.ts';
import { EventLog } from '../state/events/log/event-log.ts';
import { type EventStore, flushBeforeRead } from '../state/events/log/event-store.ts';
import { SharedEventLog } from '../state/events/log/shared-event-log.ts';
import { SilentMemberGaps } from '../state/events/log/shared-gaps.ts';
import type { DatabaseHealth } from '../state/store/database-health.ts';
import type { KeyedStore } from '../state/store/keyed-store.ts';
import { copyIdOf } from '../state/store/local/copy-id.ts';
import { HighWaterMarkWriter, readHighWaterMark } from '../state/store/local/high-water-mark.ts';
import { hasKeyedJournal, openKeyedJournal } from '../state/store/local/keyed-journal.ts';
import { hasEmbeddedLog, logFolderOf, openStore } from '../state/store/local/open.ts';
import { LocalOwnershipStore } from '../state/store/local/ownership.ts';
import { PauseFile } from '../state/store/local/pause-file.ts';
import { PauseMemo } from '../state/store/local/pause-memo.ts';
import { openRecordJournal } from '../state/store/local/record-journal.ts';
import { storeIdConverter } from '../state/store/local/timestamped-store-ids.ts';
import { WebhookFile } from '../state/store/local/webhook-file.ts';
import type { NodeRecordStore } from '../state/store/node-record-store.ts';
import type { OwnershipStore } from '../state/store/ownership-store.ts';
import type { PauseStore } from '../state/store/pause-store.ts';
import { openPostgres } from '../state/store/postgres/open.ts';
import { PostgresOwnershipStore } from '../state/store/postgres/ownership.ts';
import { PauseGuard } from '../state/store/postgres/pause-guard.ts';
import { PostgresWebhookStore } from '../state/store/postgres/postgres-webhooks.ts';
import { runRecordUpkeep } from '../state/store/postgres/record-upkeep.ts';
import { exportDatabase, exportEmbedded } from '../state/store/snapshot/export.ts';
import type { SnapshotSink } from '../state/store/snapshot/format.ts';
import type { WebhookStore } from '../state/store/webhook-store.ts';

export interface Stores {
  readonly events: EventStore;
  readonly pause: PauseStore;
  /** Undefined if the stores need no server. */
  readonly database?: DatabaseHealth;
  readonly records: NodeRecordStore;
  readonly keyed: KeyedStore<string>;
  readonly ownership: OwnershipStore;
  readonly webhooks: WebhookStore;
  /** Writes a consistent snapshot for a backup. */
  export(sink: SnapshotSink): Promise<void>;
  /** Writes buffered events and closes all stores. */
  close(): Promise<void>;
}

export interface StoreContext extends Pick<Runtime, 'clock' | 'log'> {
  /** This provisioner's instance ID. */
  readonly instance: string;
}

type StoreConfig = Pick<ProvisionerConfig, 'data_dir' | 'site' | 'events' | 'member'> &
  Partial<Pick<ProvisionerConfig, 'node_keys' | 'pendingRestore'>>;

/** @throws StartError if the storage is in use by another process, or cannot be opened */
export async function openStores(config: StoreConfig, context: StoreContext): Promise<Stores> {
  const { pendingRestore, data_dir: dataDir, site, member } = config;
  const progress = loggedProgress(context.clock, context.log);
  const restored =
    pendingRestore &&
    (await loadPendingRestore(
      pendingRestore,
      { ...context, dataDir, site, url: member?.url, isOwnStore: true },
      progress,
    ));
  if (restored) context.log.warn({ event: 'store_restored', ...restored }, 'loaded the store from a backup');
  return await (member === undefined ? openEmbedded(config, context) : openShared(config, member, context));
}

async function openEmbedded(config: StoreConfig, context: StoreContext): Promise<Stores> {
  const { data_dir: dataDir, site } = config;
  const { clock, log } = context;
  const store = await openStore({ dataDir, site, clock, log });
  await using onFailure = new AsyncDisposableStack();
  onFailure.defer(() => store.close());
  const [records, keyed] = await Promise.all([
    openRecordJournal(dataDir, log),
    openKeyedJournal(dataDir, log, storeIdConverter(dataDir, store.logId)),
  ]);
  onFailure.move();
  const events = new EventLog({ store, ...eventLogOptions(config, context) });
  const highWaterMark = new HighWaterMarkWriter(dataDir, events, clock, copyIdOf(logFolderOf(dataDir)));
  const pause = new PauseFile(dataDir);
  return {
    events,
    pause,
    ownership: new LocalOwnershipStore(clock),
    records,
    keyed,
    webhooks: new WebhookFile(dataDir),
    export: (sink) =>
      flushBeforeRead(events, clock).then(() => exportEmbedded({ log: store, keyed, records, pause }, sink)),
    close: async () => {
      // Closing the event log releases the lock on data_dir.
      await keyed.close();
      await events.close();
      await highWaterMark.close();
      await records.close();
    },
  };
}

async function openShared(config: StoreConfig, member: MemberConfig, context: StoreContext): Promise<Stores> {
  const { data_dir: dataDir, site } = config;
  const { clock, log, instance } = context;
  const seen = await readHighWaterMark(dataDir);
  const postgres = await openPostgres({
    ...member,
    site,
    instance,
    log,
    seen,
    excludeReleased: (config.node_keys ?? 'off') !== 'off',
  });
  const gaps = new SilentMemberGaps(postgres.log, clock, log);
  const ownership = await PostgresOwnershipStore.open(postgres.database, member.leaseMs, (silent) =>
    gaps.record(silent),
  );
  const lacksLog = postgres.log.head.last === 0 && hasEmbeddedLog(dataDir);
  const lacksKeyed = postgres.wasKeyedEmpty && hasKeyedJournal(dataDir);
  if (lacksLog || lacksKeyed) {
    const missing = [
      ...(lacksLog ? ['event log, node records and pause'] : []),
      ...(lacksKeyed ? ['keyed entries'] : []),
    ];
    log.warn(
      { event: 'event_log_not_imported', data_dir: dataDir },
      `the cluster starts without the ${missing.join(' and the ')} in data_dir; to keep them, see "slipway cluster import"`,
    );
  }
  const events = new SharedEventLog({ store: postgres.log, ...eventLogOptions(config, context) });
  const highWaterMark = new HighWaterMarkWriter(dataDir, events, clock);
  const pause = new PauseGuard({
    store: postgres.pause,
    eventLog: postgres.log,
    memo: await PauseMemo.open(dataDir, site),
    reinstated: ({ by, message }) => {
      events.publish({ type: 'PAUSED', by, message });
      log.warn(
        { event: 'pause_reinstated', by },
        'the database lost the pause in a failover or restore, so it was stored again; "slipway resume" ends it',
      );
    },
  });
  const closing = new AbortController();
  void runRecordUpkeep(postgres.database, context, closing.signal);
  return {
    events,
    pause,
    records: postgres.records,
    keyed: postgres.keyed,
    ownership,
    webhooks: new PostgresWebhookStore(postgres.database),
    database: events.health,
    export: (sink) => flushBeforeRead(events, clock).then(() => exportDatabase(postgres.database, sink)),
    close: async () => {
      closing.abort();
      // This may be the only member that knows of the gap. If the event log cannot write it either, the stop fails.
      if (gaps.hasUnwritten) events.appendGap();
      await events.close();
      await highWaterMark.close();
      await Promise.all([ownership.close(), postgres.close()]);
    },
  };
}

function eventLogOptions({ site, events }: StoreConfig, { clock, log, instance }: StoreContext) {
  const encode = eventEncoder({ site, provisioner: instance });
  return { clock, log, encode, retention: { maxCount: events.max_count, maxAgeMs: events.max_age } };
}

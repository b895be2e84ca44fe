// Opens the provisioner's storage. No other code depends on which implementation it gets.

import { loggedProgress } from '../restore/logged-progress.ts';
import { loadPendingRestore } from '../restore/pending-restore.ts';
import type { MemberConfig } from '../settings/cluster.ts';
import { flushBeforeRead } from '../state/events/log/event-store.ts';
import { SharedEventLog } from '../state/events/log/shared-event-log.ts';
import { SilentMemberGaps } from '../state/events/log/shared-gaps.ts';
import { DamageList, databaseFile } from '../state/store/damage.ts';
import { eventCheck } from '../state/store/damaged-events.ts';
import { readHighWaterMark } from '../state/store/local/high-water-mark.ts';
import { hasKeyedJournal } from '../state/store/local/keyed-journal.ts';
import { MarkWriter } from '../state/store/local/mark-writer.ts';
import { hasEmbeddedLog } from '../state/store/local/open.ts';
import { PauseMemo } from '../state/store/local/pause-memo.ts';
import { openPostgres } from '../state/store/postgres/open.ts';
import { PostgresOwnershipStore } from '../state/store/postgres/ownership.ts';
import { PauseGuard } from '../state/store/postgres/pause-guard.ts';
import { PostgresWebhookStore } from '../state/store/postgres/postgres-webhooks.ts';
import { runRecordUpkeep } from '../state/store/postgres/record-upkeep.ts';
import { exportDatabase } from '../state/store/snapshot/export.ts';
import { openEmbedded } from './open-embedded.ts';
import { eventLogOptions, type StoreConfig, type StoreContext, type Stores } from './stores.ts';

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
  const damage = new DamageList(log);
  const check = eventCheck(databaseFile, damage);
  const events = new SharedEventLog({ store: postgres.log, check, ...eventLogOptions(config, context) });
  const highWaterMark = new MarkWriter(dataDir, () => ({ logId: events.logId, last: events.last }));
  await highWaterMark.start();
  events.onCommitted(() => void highWaterMark.update());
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
    checks: { damage, repair: () => highWaterMark.repair(), loss: undefined },
    export: (sink) =>
      flushBeforeRead(events, clock).then(() => exportDatabase(postgres.database, check, sink)),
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

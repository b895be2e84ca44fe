// Opens a single provisioner's stores in data_dir, and checks each file for lost writes.

import { mkdir } from 'node:fs/promises';
import { messageOf } from '../../../shared/errors.ts';
import { EventLog } from '../state/events/log/event-log.ts';
import { flushBeforeRead } from '../state/events/log/event-store.ts';
import { DamageList } from '../state/store/damage.ts';
import { eventCheck } from '../state/store/damaged-events.ts';
import { siteSpace } from '../state/store/keyed-store.ts';
import {
  fileName as keyedFileName,
  lostWrites,
  lostWritesError,
  openKeyedJournal,
} from '../state/store/local/keyed-journal.ts';
import { MarkedPause } from '../state/store/local/marked-pause.ts';
import { countAsRestored, logFileName, lostEvents, openStore } from '../state/store/local/open.ts';
import { LocalOwnershipStore } from '../state/store/local/ownership.ts';
import { PauseFile, pauseFileName } from '../state/store/local/pause-file.ts';
import { openRecordJournal } from '../state/store/local/record-journal.ts';
import { fileName as recordsFileName } from '../state/store/local/record-lines.ts';
import { StoreMarks } from '../state/store/local/store-marks.ts';
import { storeIdConverter } from '../state/store/local/timestamped-store-ids.ts';
import { WebhookFile, webhookFileName } from '../state/store/local/webhook-file.ts';
import { damageGap } from '../state/store/record.ts';
import { exportEmbedded } from '../state/store/snapshot/export.ts';
import { eventLogOptions, type StoreConfig, type StoreContext, type Stores } from './stores.ts';

/** @throws StartError */
export async function openEmbedded(config: StoreConfig, context: StoreContext): Promise<Stores> {
  const { data_dir: dataDir, site } = config;
  const { clock, log } = context;
  const store = await openStore({ dataDir, site, clock, log });
  await using onFailure = new AsyncDisposableStack();
  onFailure.defer(() => store.close());
  const damage = new DamageList(log);
  const marks = await StoreMarks.read(store, damage);
  // The operator may answer a refusal by deleting events.head, and the loss must still be known then.
  onFailure.defer(() => marks.copyToLog().catch(() => {}));
  const [records, keyed, pause] = await Promise.all([
    openRecordJournal(dataDir, log, marks.of(recordsFileName)),
    openKeyedJournal(dataDir, log, marks.of(keyedFileName)),
    MarkedPause.open(new PauseFile(dataDir), marks.of(pauseFileName), clock.now()),
  ]);
  const webhooks = new WebhookFile(dataDir, marks.of(webhookFileName));
  if (keyed.isBehind) {
    // A restored site would accept a revoked operator. A person must agree, by deleting events.head or using a copy.
    if (marks.isOriginal) throw lostWritesError(dataDir);
    await countAsRestored(store, { file: keyedFileName, message: `${keyedFileName} ${lostWrites}` });
  }
  // The marks cannot reveal an older log if events.head has gone back with it, or has been deleted.
  if (records.isAheadOf(store)) await countAsRestored(store, lostEvents(store));
  keyed.convertRows(storeIdConverter(dataDir, store.logId));
  damage.causeOfRestore = store.damage;
  // A site without node keys has no enrolment to close, which would otherwise report the cause.
  if (store.damage && marks.isLogIdNew && (await keyed.get(siteSpace, 'enrolment')) === undefined)
    damage.report(store.damage);
  onFailure.move();

  let loss: string | undefined;
  const repair = async () => {
    const lossOfLog = store.findLoss();
    // Memory may hold the only copy of the names and secrets.
    if (lossOfLog !== undefined) await mkdir(dataDir).catch(() => {});
    const results = await Promise.allSettled(
      [keyed, records, pause, webhooks, marks].map((each) => each.repair()),
    );
    const failure = results.find((each) => each.status === 'rejected');
    loss = failure
      ? `a file cannot be written again, so a restart would lose data: ${messageOf(failure.reason)}`
      : lossOfLog;
  };
  await marks.start();
  await repair();
  const check = eventCheck(logFileName, damage);
  for (const sequence of store.damagedEvents) check(damageGap(sequence));
  const events = new EventLog({ store, check, ...eventLogOptions(config, context) });
  events.onCommitted(() => marks.update());
  if (marks.wasOpen) {
    log.warn(
      { event: 'unclean_stop' },
      'the last stop may have lost buffered events; subscribers receive a gap',
    );
    events.appendGap();
  }
  let isClosing = false;
  return {
    events,
    pause,
    ownership: new LocalOwnershipStore(clock),
    records,
    keyed,
    webhooks,
    checks: {
      damage,
      repair: async () => (isClosing ? undefined : repair()),
      get loss() {
        return loss;
      },
    },
    export: (sink) =>
      flushBeforeRead(events, clock).then(() =>
        exportEmbedded({ log: store, keyed, records, pause, check }, sink),
      ),
    close: async () => {
      if (isClosing) return;
      isClosing = true;
      await repair();
      await keyed.close();
      await records.close();
      await events.drain();
      await marks.close({ isClean: !events.hasUnwritten });
      // This releases the lock on data_dir.
      await events.close();
    },
  };
}

// A test fixture that opens an event log in a temporary folder, with a fake clock and injectable disk faults.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { LogItem } from '../../../services/provisioner/model/log-reader.ts';
import { EventLog, type EventLogOptions } from '../../../services/provisioner/state/events/log/event-log.ts';
import { checkLog } from '../../../services/provisioner/state/store/local/inspection/check-log.ts';
import { openStore } from '../../../services/provisioner/state/store/local/open.ts';
import {
  type Change,
  type LogStore,
  StoreError,
} from '../../../services/provisioner/state/store/log-store.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { FakeClock } from '../fakes/fake-clock.ts';
import { event } from '../provisioning-events.ts';

/** Wraps a store to inject failures and delays. */
class FaultyStore implements LogStore {
  isFull = false;
  /** A write fails if it adds or removes more records than this. */
  maxRecordsPerWrite = Number.POSITIVE_INFINITY;
  /** If true, reads fail until the next successful write, as if the file could not be reopened. */
  isClosed = false;
  /** Called when a write is prepared. */
  preparing: () => void = () => {};
  /** Called before each write. */
  writing: (change: Change) => void = () => {};
  #held: Promise<void> | undefined;
  #release = () => {};
  readonly #store: LogStore;

  constructor(store: LogStore) {
    this.#store = store;
  }

  get logId() {
    return this.#store.logId;
  }

  get removed() {
    return this.#store.removed;
  }

  get last() {
    return this.#store.last;
  }

  read(from: number, max: number) {
    if (this.isClosed) throw new StoreError('not open');
    return this.#store.read(from, max);
  }

  record(first: number) {
    return this.#store.record(first);
  }

  numbers(...given: Parameters<LogStore['numbers']>) {
    return this.#store.numbers(...given);
  }

  /** Blocks writes until the returned function is called. */
  hold(): () => void {
    // A second hold joins the first, on which a write may already wait.
    this.#held ??= new Promise((resolve) => (this.#release = resolve));
    return () => {
      this.#held = undefined;
      this.#release();
    };
  }

  async prepare() {
    this.preparing();
    // Skip the real disk for blocked or failing writes, so that their timing depends only on the fake clock.
    if (!this.isFull && this.#held === undefined) await this.#store.prepare();
  }

  async write(change: Change) {
    this.writing(change);
    await this.#held;
    if (
      this.isFull ||
      change.added.length > this.maxRecordsPerWrite ||
      change.removed.length > this.maxRecordsPerWrite
    )
      throw new StoreError('no space is left');
    this.isClosed = false;
    await this.#store.write(change);
  }

  close() {
    return this.#store.close();
  }
}

/** Creates a data_dir that is removed after the test. */
export function dataFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-events-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Opens a log that is closed after the test. It writes at the end of each event-loop iteration. */
export async function startEventLog(over: Partial<EventLogOptions> = {}, dataDir = dataFolder()) {
  const clock = new FakeClock();
  const log = silentLogger();
  const disk = new FaultyStore(await openStore({ dataDir, site: 'lab', clock, log, inspect: checkLog }));
  const retention = { maxCount: 1_000_000, maxAgeMs: 7 * 86_400_000 };
  const encode: EventLogOptions['encode'] = (_event, { sequence }) => Buffer.from(`event ${sequence}`);
  const events = new EventLog({ store: disk, clock, log, encode, retention, lingerMs: 0, ...over });
  onTestFinished(() => events.close());
  const publish = (count: number, name = 'a.example.net') => {
    for (let n = 0; n < count; n += 1) {
      events.publish({ ...event('HOST_QUEUED'), identity: name as never });
    }
  };
  const committed = (last: number) => untilCommitted(events, () => events.last >= last);
  return { dataDir, events, clock, disk, publish, committed };
}

/** Resolves when the condition holds. Checks it now and after each commit. */
export function untilCommitted(events: EventLog, condition: () => boolean): Promise<void> {
  if (condition()) return Promise.resolve();
  return new Promise((resolve) => {
    const off = events.onCommitted(() => {
      if (!condition()) return;
      off();
      resolve();
    });
  });
}

/** Formats each event as its sequence number, and each gap as `REASON first-last`. */
export function numbers(items: readonly LogItem[]): string[] {
  return items.map((item) =>
    item.kind === 'EVENT' ? `${item.sequence}` : `${item.reason} ${item.first}-${item.last}`,
  );
}

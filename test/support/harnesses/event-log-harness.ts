// An event log in a folder of its own, under a fake clock, whose disk fails when it is told to.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { EventLog, type EventLogOptions } from '../../../services/provisioner/events/log/event-log.js';
import type { LogItem } from '../../../services/provisioner/model/log-reader.js';
import { checkLog } from '../../../services/provisioner/store/local/inspection/check-log.js';
import { openStore } from '../../../services/provisioner/store/local/open.js';
import { type Change, type LogStore, StoreError } from '../../../services/provisioner/store/log-store.js';
import { silentLogger } from '../../../shared/telemetry/logger.js';
import { FakeClock } from '../fakes/fake-clock.js';
import { event } from '../provisioning-events.js';

/** A store that can be told to fail, and to take its time. */
class Disk implements LogStore {
  isFull = false;
  /** Records that are written or removed at once, at most. */
  maxRecordsPerWrite = Number.POSITIVE_INFINITY;
  /** Whether nothing can be read until something is written, as where the file could not be opened again. */
  isClosed = false;
  /** Told when a write is prepared. */
  preparing: () => void = () => {};
  /** Told of each write. */
  writing: (change: Change) => void = () => {};
  #held: Promise<void> | undefined;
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

  /** Has writes wait. @returns has them go on */
  hold(): () => void {
    let release = () => {};
    this.#held = new Promise((resolve) => (release = resolve));
    return () => {
      this.#held = undefined;
      release();
    };
  }

  async prepare() {
    this.preparing();
    // A write that is to wait or to fail does so by the clock of the test, and not after the real disk.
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

/** @returns the path of a new data_dir, which is removed after the test */
export function dataFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-events-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Opens a log, which is closed after the test. It writes at the end of each turn of the event loop. */
export async function startEventLog(over: Partial<EventLogOptions> = {}, dataDir = dataFolder()) {
  const clock = new FakeClock();
  const log = silentLogger();
  const disk = new Disk(await openStore({ dataDir, site: 'lab', clock, log, inspect: checkLog }));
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

/** Resolves when a commit has made something so. */
export function untilCommitted(events: EventLog, is: () => boolean): Promise<void> {
  if (is()) return Promise.resolve();
  return new Promise((resolve) => {
    const off = events.onCommitted(() => {
      if (!is()) return;
      off();
      resolve();
    });
  });
}

/** @returns numbers of events, and reasons and bounds of gaps */
export function numbers(items: readonly LogItem[]): string[] {
  return items.map((item) =>
    item.kind === 'EVENT' ? `${item.sequence}` : `${item.reason} ${item.first}-${item.last}`,
  );
}

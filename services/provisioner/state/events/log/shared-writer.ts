// Buffers published events and appends them to a shared log in batches, retrying for as long as an outage lasts.

import { randomUUID } from 'node:crypto';
import type { Timer } from '../../../../../shared/async/clock.ts';
import type { ProvisioningEvent } from '../../../model/event.ts';
import { StoreError } from '../../store/log-store.ts';
import type { SharedLogStore, UnnumberedRecord } from '../../store/shared-log-store.ts';
import { BatchBuffer } from './batch-buffer.ts';
import { defaultLingerMs, defaultMaxPendingBytes, type EventLogOptions } from './event-log.ts';
import { FlushWaiters } from './flush-waiters.ts';
import { headerOf } from './header.ts';
import type { OutageTracker } from './outage.ts';
import { WritePacer } from './write-pacer.ts';

export interface SharedLogOptions extends Omit<EventLogOptions, 'store'> {
  readonly store: SharedLogStore;
}

const retryMs = 250;

export class SharedWriter {
  readonly #options: SharedLogOptions;
  readonly #health: OutageTracker;
  readonly #onWritten: () => void;
  readonly #buffer: BatchBuffer;
  readonly #pacer: WritePacer;
  readonly #waiters = new FlushWaiters();
  #writing: Promise<void> | undefined;
  #retry: Timer | undefined;
  #lost = 0;
  /** True if a loss has been logged since the last successful write. */
  #lossLogged = false;
  #closed = false;

  constructor(options: SharedLogOptions, health: OutageTracker, onWritten: () => void) {
    this.#options = options;
    this.#health = health;
    this.#onWritten = onWritten;
    this.#buffer = new BatchBuffer(options.maxPendingBytes ?? defaultMaxPendingBytes);
    this.#pacer = new WritePacer(options.clock, options.lingerMs ?? defaultLingerMs);
  }

  get bufferedBytes(): number {
    return this.#buffer.bytes;
  }

  /** The number of events that this process could not write. */
  get lost(): number {
    return this.#lost;
  }

  publish(event: ProvisioningEvent): void {
    if (this.#closed) return;
    const lost = this.#buffer.add(this.#encode(event));
    this.#lost += lost;
    if (lost > 0 && !this.#lossLogged) {
      this.#lossLogged = true;
      this.#options.log.error(
        { event: 'events_lost', lost: this.#lost },
        'dropped events that could not be written to the event log; subscribers will receive a gap',
      );
    }
    this.#wake();
  }

  appendGap(): void {
    if (this.#closed) return;
    this.#buffer.add({ kind: 'GAP', at: this.#options.clock.now(), count: 1 });
    this.#wake();
  }

  async flush(): Promise<void> {
    if (this.unwritten === 0) return;
    if (this.#closed) throw new StoreError('the event log is closed');
    await this.#waiters.wait(this.#buffer.added);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#retry?.cancel();
    this.#pacer.skipWait();
    await this.#writing;
    await this.#write();
    if (this.unwritten === 0) return;
    this.#options.log.error(
      { event: 'event_log_close_incomplete', unwritten: this.unwritten, why: this.#health.outage },
      'the event log was closed with unwritten events, which are lost',
    );
  }

  get unwritten(): number {
    return this.#buffer.added - this.#buffer.written;
  }

  #encode(event: ProvisioningEvent): UnnumberedRecord {
    const { clock, encode, log } = this.#options;
    const at = clock.now();
    try {
      // Protobuf omits a field that is 0, so the store can prepend the number.
      const bytes = encode(event, { sequence: 0, id: randomUUID(), at });
      return { kind: 'EVENT', at, header: headerOf(event), bytes };
    } catch (err) {
      log.error(
        { event: 'event_encoding_failed', err, event_type: event.type },
        'cannot encode an event; the event log records a gap instead',
      );
      this.#lost += 1;
      return { kind: 'GAP', at, count: 1 };
    }
  }

  #wake(): void {
    if (this.#writing !== undefined || this.#retry !== undefined || this.#closed || this.unwritten === 0)
      return;
    this.#writing = new Promise<void>((resolve) => this.#pacer.next(() => resolve(this.#write()))).then(
      () => {
        this.#writing = undefined;
        if (this.#health.errorOf('write') === undefined || this.#closed) return this.#wake();
        this.#retry = this.#options.clock.setTimer(retryMs, () => {
          this.#retry = undefined;
          this.#wake();
        });
      },
    );
  }

  /** Writes until less than a full batch is left, or everything when closing. Stops at the first failure. */
  async #write(): Promise<void> {
    for (let batch = this.#buffer.next(); batch !== undefined; batch = this.#buffer.next()) {
      try {
        await this.#options.store.append(batch.number, batch.records);
      } catch (error) {
        const { message } = error as Error;
        this.#health.failed('write', message);
        this.#waiters.failed(message);
        return;
      }
      this.#buffer.acknowledge();
      this.#lossLogged = false;
      this.#health.succeeded('write');
      this.#waiters.committed(this.#buffer.written);
      this.#onWritten();
      if (!this.#buffer.hasFullBatch && !this.#closed) return;
    }
  }
}

// An event log and a record store that outlast a simulated provisioner. Events are stored in their wire format.

import { randomUUID } from 'node:crypto';
import { eventEncoder } from '../../../services/provisioner/api/convert-event.js';
import { recordedEvents } from '../../../services/provisioner/api/recorded-events.js';
import { headerOf } from '../../../services/provisioner/history/events/log/header.js';
import type { ProvisioningEvent } from '../../../services/provisioner/model/event.js';
import type { LogEvent } from '../../../services/provisioner/model/log-reader.js';
import { allPartitions } from '../../../services/provisioner/model/partition.js';
import { MemoryRecordStore } from '../../../services/provisioner/store/local/memory-record-store.js';

export class SimulatedStorage {
  readonly records = new MemoryRecordStore();
  logId = randomUUID();
  readonly events = recordedEvents(this);
  readonly #items: LogEvent[] = [];

  get last(): number {
    return this.#items.length;
  }

  /** Returns an independent copy of the state at the time of the call. */
  async copy(): Promise<SimulatedStorage> {
    const copy = new SimulatedStorage();
    copy.logId = this.logId;
    copy.#items.push(...this.#items);
    const { records, positions } = await this.records.load(allPartitions);
    for (const [partition, position] of positions)
      await copy.records.write({ records, position, partitions: [partition] });
    return copy;
  }

  append(event: ProvisioningEvent, provisioner: string, at: number): void {
    const sequence = this.last + 1;
    const bytes = Buffer.from(
      eventEncoder({ site: 'default', provisioner })(event, { sequence, id: '', at }),
    );
    this.#items.push({ kind: 'EVENT', sequence, bytes, header: headerOf(event) });
  }

  async read(after: number, max: number): Promise<LogEvent[]> {
    return this.#items.slice(after, after + max);
  }

  async newest(identity: string, max: number): Promise<LogEvent[]> {
    return this.#items
      .filter(({ header }) => header.identity === identity)
      .slice(-max)
      .reverse();
  }

  readOf(identity: string, { max }: { readonly max: number }): Promise<LogEvent[]> {
    return this.newest(identity, max);
  }

  async refresh(): Promise<void> {}

  async flush(): Promise<void> {}

  onCommitted(): () => void {
    return () => {};
  }
}

// An event log and a record store that outlast a simulated provisioner. Events are stored in their wire format.

import { randomUUID } from 'node:crypto';
import { eventEncoder } from '../../../services/provisioner/api/convert-event.ts';
import { recordedEvents } from '../../../services/provisioner/api/recorded-events.ts';
import type { ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import type { LogEvent } from '../../../services/provisioner/model/log-reader.ts';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import { headerOf } from '../../../services/provisioner/state/events/log/header.ts';
import { MemoryRecordStore } from '../../../services/provisioner/state/store/local/memory-record-store.ts';
import type { LogStore } from '../../../services/provisioner/state/store/log-store.ts';
import type { LoadedRecords } from '../../../services/provisioner/state/store/node-record-store.ts';

export class SimulatedStorage {
  readonly records = new MemoryRecordStore();
  logId: string = randomUUID();
  readonly events = recordedEvents(this);
  /** The last summary of each node among the appended events. */
  readonly summaries = new Map<string, ProvisioningEvent['node']>();
  readonly #items: LogEvent[] = [];

  get last(): number {
    return this.#items.length;
  }

  /** Returns an independent copy of the state at the time of the call, with other records if they are given. */
  async copy(replacement?: LoadedRecords): Promise<SimulatedStorage> {
    const copy = new SimulatedStorage();
    copy.logId = this.logId;
    copy.#items.push(...this.#items);
    const { records, positions } = replacement ?? (await this.records.load(allPartitions));
    await copy.records.write({ records, position: copy.events.position(), partitions: [] });
    for (const [partition, position] of positions)
      await copy.records.write({ records: [], position, partitions: [partition] });
    return copy;
  }

  /** Returns the part of a log store that a backup reads. */
  forExport(): LogStore {
    const read: LogStore['read'] = (from, max) =>
      this.#items.slice(from - 1, from - 1 + max).map((item) => ({ at: 0, item }));
    return { logId: this.logId, removed: 0, last: this.last, read } as LogStore;
  }

  append(event: ProvisioningEvent, provisioner: string, at: number): void {
    const sequence = this.last + 1;
    const bytes = Buffer.from(
      eventEncoder({ site: 'default', provisioner })(event, { sequence, id: '', at }),
    );
    this.#items.push({ kind: 'EVENT', sequence, bytes, header: headerOf(event) });
    if (event.node && 'identity' in event) this.summaries.set(event.identity, event.node);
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

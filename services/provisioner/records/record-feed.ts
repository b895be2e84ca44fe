// Adds to the node records what provisioning events lack: each node's certificate, version, labels and last sighting.

import type { Clock } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { HostReader, HostView } from '../fleet/host-reader.js';
import type { EventSink, ProvisioningEvent } from '../model/event.js';
import type { NodeEvent, ProvisionedEvent } from '../model/node-event.js';
import { leftUnadmitted, notAdmitted, reportedConfigured, sighted } from './changes.js';
import type { NodeRecords } from './node-records.js';
import { storableText } from './storable-text.js';

/** Add it to the event sinks after the records. */
export class RecordFeed implements EventSink {
  readonly #records: NodeRecords;
  readonly #hostReader: Pick<HostReader, 'get'>;
  /** Reports whose run is not confirmed yet, because it is being looked up in the event log. */
  readonly #unconfirmed: TtlCache<Identity, ProvisionedEvent>;

  constructor(records: NodeRecords, hostReader: Pick<HostReader, 'get'>, clock: Clock) {
    this.#records = records;
    this.#hostReader = hostReader;
    this.#unconfirmed = new TtlCache(clock, { maxEntries: 100_000, ttlMs: 60_000 });
  }

  /** Call this after the fleet has handled the event. */
  handleNodeEvent(event: NodeEvent): void {
    if (event.type === 'CONFLICT') return;
    const { identity, bootId } = event.node;
    const host = this.#hostReader.get(identity);
    // The fleet has rejected the event: it is about a replaced boot, or another machine may own the identity.
    if (host !== undefined && host.node.bootId !== bootId) return;
    switch (event.type) {
      case 'STARTUP':
      case 'SIGHTED':
      case 'UPGRADED':
        if (host === undefined) this.#records.upsert(identity, (record) => notAdmitted(record, event.node));
        else this.#records.update(identity, (record) => sighted(record, host.node));
        return;
      case 'SHUTDOWN':
      case 'EXPIRED':
      case 'PROVISIONED':
        if (host === undefined) this.#records.update(identity, (record) => leftUnadmitted(record, event));
        if (event.type === 'PROVISIONED') this.#handleReport(event);
    }
  }

  publish(event: ProvisioningEvent): void {
    if (event.type === 'RUN_STARTED') {
      // A host that an operator has queued may never be sighted.
      const host = this.#hostReader.get(event.identity);
      if (host !== undefined) this.#records.update(event.identity, (record) => sighted(record, host.node));
    } else if (event.type === 'NODE_CONFIRMED') {
      const report = this.#unconfirmed.get(event.identity);
      if (report === undefined) return;
      this.#unconfirmed.delete(event.identity);
      this.#records.update(event.identity, (record) => reportedConfigured(record, report));
    }
  }

  /** Call this just before the fleet releases a host. */
  handleRelease({ identity, version, admittedAt, lastSightedAt }: HostView): void {
    this.#records.update(identity, (record) => ({
      version: record.version || storableText(version, 255),
      admittedAt: Math.round(admittedAt),
      lastSightedAt: Math.round(lastSightedAt),
    }));
  }

  close(): void {
    this.#unconfirmed.stopPurging();
  }

  #handleReport(event: ProvisionedEvent): void {
    const { identity } = event.node;
    if (this.#records.get(identity)?.confirmed?.runId === event.runId) {
      this.#records.update(identity, (record) => reportedConfigured(record, event));
    } else {
      this.#unconfirmed.set(identity, event);
    }
  }
}

// Node records that the real reducer keeps in memory, without a store or timers.

import type { EventSink, ProvisioningEvent } from '../../../services/provisioner/model/event.js';
import type { NodeRecord } from '../../../services/provisioner/model/node-record.js';
import { applyEvent, isRecorded } from '../../../services/provisioner/state/records/apply-event.js';
import {
  type Change,
  newRecord,
  withChange,
} from '../../../services/provisioner/state/records/record-change.js';
import type { Clock } from '../../../shared/async/clock.js';
import type { Identity } from '../../../shared/model/identity.js';

export class FakeRecords implements EventSink {
  readonly all = new Map<Identity, NodeRecord>();
  readonly get = (identity: Identity) => this.all.get(identity);
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  publish(event: ProvisioningEvent): void {
    const record = isRecorded(event) && applyEvent(this.get(event.identity), event, this.#clock.now());
    if (record) this.all.set(record.identity, record);
  }

  update(identity: Identity, changeOf: (record: NodeRecord) => Change): void {
    if (this.all.has(identity)) this.upsert(identity, changeOf);
  }

  upsert(identity: Identity, changeOf: (record: NodeRecord) => Change): void {
    const record = this.get(identity) ?? newRecord(identity, this.#clock.now());
    this.all.set(identity, withChange(record, changeOf(record), this.#clock.now()));
  }
}

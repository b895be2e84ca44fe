// Node records that the real reducer keeps in memory, without a store or timers.

import type { EventSink, ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import type { NodeRecord } from '../../../services/provisioner/model/node-record.ts';
import { applyEvent, isRecorded } from '../../../services/provisioner/state/records/apply-event.ts';
import {
  type Change,
  newRecord,
  withChange,
} from '../../../services/provisioner/state/records/record-change.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import type { Identity } from '../../../shared/model/identity.ts';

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

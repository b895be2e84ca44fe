// The provisioner's storage, as the rest of it sees either implementation.

import { eventEncoder } from '../api/convert-event.ts';
import type { ProvisionerConfig } from '../config.ts';
import type { Runtime } from '../model/runtime.ts';
import type { EventLogOptions } from '../state/events/log/event-log.ts';
import type { EventStore } from '../state/events/log/event-store.ts';
import type { StoreChecks } from '../state/store/damage.ts';
import type { DatabaseHealth } from '../state/store/database-health.ts';
import type { KeyedStore } from '../state/store/keyed-store.ts';
import type { NodeRecordStore } from '../state/store/node-record-store.ts';
import type { OwnershipStore } from '../state/store/ownership-store.ts';
import type { PauseStore } from '../state/store/pause-store.ts';
import type { SnapshotSink } from '../state/store/snapshot/format.ts';
import type { WebhookStore } from '../state/store/webhook-store.ts';

export interface Stores {
  readonly events: EventStore;
  readonly pause: PauseStore;
  /** Undefined if the stores need no server. */
  readonly database?: DatabaseHealth;
  readonly records: NodeRecordStore;
  readonly keyed: KeyedStore<string>;
  readonly ownership: OwnershipStore;
  readonly webhooks: WebhookStore;
  readonly checks: StoreChecks;
  /** Writes a consistent snapshot for a backup. */
  export(sink: SnapshotSink): Promise<void>;
  /** Writes buffered events and closes all stores. */
  close(): Promise<void>;
}

export interface StoreContext extends Pick<Runtime, 'clock' | 'log'> {
  /** This provisioner's instance ID. */
  readonly instance: string;
}

export type StoreConfig = Pick<ProvisionerConfig, 'data_dir' | 'site' | 'events' | 'member'> &
  Partial<Pick<ProvisionerConfig, 'node_keys' | 'pendingRestore'>>;

export function eventLogOptions(
  { site, events }: StoreConfig,
  { clock, log, instance }: StoreContext,
): Omit<EventLogOptions, 'store'> {
  const encode = eventEncoder({ site, provisioner: instance });
  return { clock, log, encode, retention: { maxCount: events.max_count, maxAgeMs: events.max_age } };
}

// Sample inputs for deliveries and plans, and a store of deliveries in memory.

import type { HelperInput } from '../../services/provisioner/model/helper.ts';
import { MemoryKeyedStore } from '../../services/provisioner/state/store/local/memory-keyed-store.ts';
import { MemoryRecordStore } from '../../services/provisioner/state/store/local/memory-record-store.ts';
import {
  StoredDeliveries,
  type StoredDeliveriesOptions,
} from '../../services/provisioner/updates/deliveries/deliveries.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { identity } from './node-events.ts';

export function inputFor(name: string, facts: object = {}): HelperInput {
  const lists = { agents: [], classes: [], collectives: [], dataPlugins: [] };
  const release = { version: '1.0.0', upgradable: true, mainCollective: '' };
  return {
    identity: identity(name),
    inventory: { ...lists, ...release, machinesJson: '[]', factsJson: JSON.stringify(facts) },
  };
}

export function memoryDeliveries(
  settings: Partial<StoredDeliveriesOptions['config']> = {},
  clock: Clock = systemClock,
  keyedStore = new MemoryKeyedStore(),
) {
  const records = new MemoryRecordStore();
  const defaults = {
    node_keys: 'optional',
    features: { ed25519: true },
    records: { max_count: 1e6 },
  } as const;
  const config = { ...defaults, ...settings };
  const deliveries = new StoredDeliveries({ config, keyedStore, records, clock, log: silentLogger() });
  return { deliveries, keyedStore, records };
}

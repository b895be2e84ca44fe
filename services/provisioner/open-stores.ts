// Opens the provisioner's storage. No other code depends on which implementation it gets.

import type { Clock } from '../../shared/async/clock.js';
import type { Logger } from '../../shared/telemetry/logger.js';
import { eventEncoder } from './api/convert-event.js';
import type { ProvisionerConfig } from './config.js';
import { EventLog } from './events/log/event-log.js';
import type { EventStore } from './events/log/event-store.js';
import { HighWaterMarkWriter } from './store/local/high-water-mark.js';
import { openStore } from './store/local/open.js';
import { PauseFile } from './store/local/pause-file.js';
import type { PauseStore } from './store/pause-store.js';

export interface Stores {
  readonly events: EventStore;
  readonly pause: PauseStore;
  /** Writes buffered events and closes all stores. */
  close(): Promise<void>;
}

export interface StoreContext {
  readonly clock: Clock;
  readonly log: Logger;
  /** This provisioner's instance ID. */
  readonly instance: string;
}

type StoreConfig = Pick<ProvisionerConfig, 'data_dir' | 'site' | 'events' | 'member'>;

/** @throws StartError if the storage is in use by another process, or cannot be opened */
export function openStores(config: StoreConfig, context: StoreContext): Promise<Stores> {
  return openEmbedded(config, context);
}

async function openEmbedded(config: StoreConfig, context: StoreContext): Promise<Stores> {
  const { data_dir: dataDir, site } = config;
  const { clock, log } = context;
  const store = await openStore({ dataDir, site, clock, log });
  const events = new EventLog({ store, ...eventLogOptions(config, context) });
  const highWaterMark = new HighWaterMarkWriter(dataDir, events, clock);
  return {
    events,
    pause: new PauseFile(dataDir),
    close: async () => {
      await events.close();
      await highWaterMark.close();
    },
  };
}

function eventLogOptions({ site, events }: StoreConfig, { clock, log, instance }: StoreContext) {
  const encode = eventEncoder({ site, provisioner: instance });
  return { clock, log, encode, retention: { maxCount: events.max_count, maxAgeMs: events.max_age } };
}

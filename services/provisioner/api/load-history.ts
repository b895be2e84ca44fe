// Loads a node's recent runs from the event log.

import type { Clock } from '../../../shared/async/clock.js';
import { Event } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { EventStore } from '../events/log/event-store.js';
import type { HostHistory } from '../status/host-history.js';
import { historyFromEvents } from './history-from-events.js';

/** Returns undefined if the log has no history for the node or cannot be read. */
export type HistoryLoader = (identity: Identity) => Promise<HostHistory | undefined>;

export interface HistoryLoaderOptions {
  readonly events: Pick<EventStore, 'readOf' | 'flush'>;
  readonly clock: Clock;
  /** This provisioner's instance id. */
  readonly instance: string;
  readonly log: Pick<Logger, 'warn'>;
}

/** Only this many of a node's newest events are read. A run has about fifteen, or more with retries. */
const maxEvents = 300;
/** How long a read waits for buffered events. It then returns the committed ones. */
const flushTimeoutMs = 1_000;

export function createHistoryLoader({ events, clock, instance, log }: HistoryLoaderOptions): HistoryLoader {
  return async (identity) => {
    // A run that has just ended must appear in the history, although its events are still buffered.
    await new Promise<void>((resolve) => {
      const timer = clock.setTimer(flushTimeoutMs, resolve);
      const finish = () => {
        timer.cancel();
        resolve();
      };
      events.flush().then(finish, finish);
    });
    try {
      const items = await events.readOf(identity, {
        order: 'NEWEST_FIRST',
        at: Number.MAX_SAFE_INTEGER,
        max: maxEvents,
      });
      const found = items.flatMap((item) => (item.kind === 'EVENT' ? [Event.decode(item.bytes)] : []));
      return historyFromEvents(identity, found.reverse(), instance);
    } catch (err) {
      // The caller may be investigating this very failure, so GetHost still answers from the node's record.
      log.warn(
        { event: 'history_load_failed', err, identity },
        "cannot read the node's history from the event log",
      );
      return undefined;
    }
  };
}

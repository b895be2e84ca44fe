// The interface that the embedded and the shared event log both implement, and a bounded flush for readers.

import { type Clock, waitAtMost } from '../../../../../shared/async/clock.ts';
import type { EventSink } from '../../../model/event.ts';
import type { EventLogReader, LogEvent } from '../../../model/log-reader.ts';
import type { EventLogStatus } from './status.ts';

/** `publish` never blocks. Readers see an event once it is durable. */
export interface EventStore extends EventSink, EventLogReader {
  readonly status: EventLogStatus;
  /** True while an event or a gap is buffered. `status.uncommittedBytes` leaves out the gaps. */
  readonly hasUnwritten: boolean;
  /** Records a gap for an unknown number of lost events, after the events that were published so far. */
  appendGap(): void;
  /** Returns a node's latest events, newest first. In a database outage, it waits for the database. */
  newest(identity: string, max: number): Promise<readonly LogEvent[]>;
  /**
   * Resolves when every event published so far is committed, as itself or as a gap, and `last` includes it.
   *
   * @throws StoreError if a write fails first. The events stay buffered.
   */
  flush(): Promise<void>;
  /** Writes the buffered events and closes the log. Events that cannot be written now are lost. */
  close(): Promise<void>;
}

const readFlushTimeoutMs = 1_000;

/** Waits up to a second for buffered events to be committed, so that the next read includes them. Never rejects. */
export function flushBeforeRead(events: Pick<EventStore, 'flush'>, clock: Clock): Promise<void> {
  return waitAtMost(clock, readFlushTimeoutMs, events.flush());
}

// Counts hosts that were dropped because the queue was full, and emits at most one HOST_DROPPED event per second.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { EventSink } from '../../model/event.ts';

const minReportIntervalMs = 1_000;
const maxExamples = 10;

export class Drops {
  readonly #clock: Clock;
  readonly #events: EventSink;
  #count = 0;
  #examples: Identity[] = [];
  #throttled = false;

  constructor(clock: Clock, events: EventSink) {
    this.#clock = clock;
    this.#events = events;
  }

  add(identity: Identity): void {
    this.#count += 1;
    if (this.#examples.length < maxExamples) this.#examples.push(identity);
    if (!this.#throttled) this.#report();
  }

  #report(): void {
    this.#events.publish({ type: 'HOST_DROPPED', count: this.#count, examples: this.#examples });
    this.#count = 0;
    this.#examples = [];
    this.#throttled = true;
    this.#clock.setTimer(minReportIntervalMs, () => {
      this.#throttled = false;
      if (this.#count > 0) this.#report();
    });
  }
}

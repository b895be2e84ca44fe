// Gives every event to all who take events. One that fails harms neither the others nor the publisher.

import type { EventSink, ProvisioningEvent } from '../model/event.js';

/** The order of those who take events is that in which they were added. */
export class FanOut implements EventSink {
  readonly #sinks: EventSink[] = [];
  readonly #onError: (error: unknown, event: ProvisioningEvent) => void;

  /** @param onError is told what a sink threw */
  constructor(onError: (error: unknown, event: ProvisioningEvent) => void) {
    this.#onError = onError;
  }

  add(sink: EventSink): void {
    this.#sinks.push(sink);
  }

  publish(event: ProvisioningEvent): void {
    for (const sink of this.#sinks) {
      try {
        sink.publish(event);
      } catch (error) {
        this.#onError(error, event);
      }
    }
  }
}

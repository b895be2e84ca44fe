// Publishes each event to several sinks. A sink that throws affects neither the other sinks nor the publisher.

import type { EventSink, ProvisioningEvent } from '../../model/event.ts';

/** Calls the sinks in the order in which they were added. */
export class FanOut implements EventSink {
  readonly #sinks: EventSink[] = [];
  readonly #onError: (error: unknown, event: ProvisioningEvent) => void;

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

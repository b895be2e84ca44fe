// Implements the `garbage` fault, which replaces a reply with undecodable bytes.

import type { ServiceDefinition } from '@grpc/grpc-js';

/** An unterminated varint, so no protobuf message can start with it. */
const garbage = Buffer.alloc(32, 0xff);

export class GarbledReplies {
  readonly #replies = new WeakSet<object>();

  /** Marks a reply to be sent as garbage. */
  add(reply: object): void {
    this.#replies.add(reply);
  }

  /** Returns a service definition that serializes marked replies as garbage. */
  wrap(definition: ServiceDefinition): ServiceDefinition {
    return Object.fromEntries(
      Object.entries(definition).map(([name, method]) => [
        name,
        {
          ...method,
          responseSerialize: (reply: object) =>
            this.#replies.has(reply) ? garbage : method.responseSerialize(reply),
        },
      ]),
    );
  }
}

// Converts generated message objects to canonical protobuf JSON.

import type { JsonObject } from '@bufbuild/protobuf';
import { decodeToJson } from '../../../shared/grpc/json.ts';

/** The encoder that ts-proto generates for a message type. */
export interface MessageCodec<T> {
  encode(message: T): { finish(): Uint8Array };
}

/** @param name the full message name, such as `slipway.provisioner.v1.Event` */
export function toDocument<T>(name: string, codec: MessageCodec<T>, message: T): JsonObject {
  return decodeToJson(name, codec.encode(message).finish()) as JsonObject;
}

// Converts messages to canonical protobuf JSON, including fields with default values. Timestamps are RFC 3339,
// durations look like "1.5s", and 64-bit integers are strings.

import {
  createFileRegistry,
  type FileRegistry,
  fromBinary,
  type JsonValue,
  toJson,
} from '@bufbuild/protobuf';
import { descriptorSet } from '../../shared/grpc/descriptors.js';

/** The encoder that ts-proto generates for a message type. */
export interface MessageCodec<T> {
  encode(message: T): { finish(): Uint8Array };
}

let registry: FileRegistry | undefined;

/** @param name the full message name, such as `slipway.provisioner.v1.Event` */
export function toDocument<T>(name: string, codec: MessageCodec<T>, message: T): JsonValue {
  registry ??= createFileRegistry(descriptorSet());
  const description = registry.getMessage(name);
  if (description === undefined) throw new Error(`proto/descriptors.binpb has no message ${name}`);
  const decoded = fromBinary(description, codec.encode(message).finish());
  return toJson(description, decoded, { registry, alwaysEmitImplicit: true });
}

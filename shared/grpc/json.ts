// Converts serialised messages to canonical protobuf JSON, including fields with default values. Timestamps are
// RFC 3339, durations look like "1.5s", and 64-bit integers are strings.

import { fromBinary, type JsonValue, toJson } from '@bufbuild/protobuf';
import { descriptors } from './descriptors.ts';

/** @param name the full message name, such as `slipway.provisioner.v1.Event` */
export function decodeToJson(name: string, bytes: Uint8Array): JsonValue {
  const registry = descriptors();
  const description = registry.getMessage(name);
  if (description === undefined) throw new Error(`the contracts have no message ${name}`);
  return toJson(description, fromBinary(description, bytes), { registry, alwaysEmitImplicit: true });
}

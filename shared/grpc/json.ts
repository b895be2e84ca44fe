// Converts serialised messages to canonical protobuf JSON, including fields with default values. Timestamps are
// RFC 3339, durations look like "1.5s", and 64-bit integers are strings.

import {
  createFileRegistry,
  type FileRegistry,
  fromBinary,
  type JsonValue,
  toJson,
} from '@bufbuild/protobuf';
import { descriptorSet } from './descriptors.js';

let registry: FileRegistry | undefined;

/** @param name the full message name, such as `slipway.provisioner.v1.Event` */
export function decodeToJson(name: string, bytes: Uint8Array): JsonValue {
  registry ??= createFileRegistry(descriptorSet());
  const description = registry.getMessage(name);
  if (description === undefined) throw new Error(`the contracts have no message ${name}`);
  return toJson(description, fromBinary(description, bytes), { registry, alwaysEmitImplicit: true });
}

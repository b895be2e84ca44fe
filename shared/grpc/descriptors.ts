// Provides the protobuf descriptors that buf built from proto/, for reflection and for converting messages.

import { gunzipSync } from 'node:zlib';
import { createFileRegistry, type FileRegistry, fromBinary } from '@bufbuild/protobuf';
import { type FileDescriptorSet, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { compressedDescriptors } from '../gen/descriptors.ts';

/** Decodes the descriptor set, which takes a few milliseconds. */
export function descriptorSet(): FileDescriptorSet {
  return fromBinary(FileDescriptorSetSchema, gunzipSync(Buffer.from(compressedDescriptors, 'base64')));
}

let registry: FileRegistry | undefined;

/** Returns the messages and services by their full names. The first call builds the registry. */
export function descriptors(): FileRegistry {
  registry ??= createFileRegistry(descriptorSet());
  return registry;
}

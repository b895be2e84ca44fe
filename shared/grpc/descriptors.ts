// Provides the protobuf descriptors that buf built from proto/, for reflection and for converting messages.

import { gunzipSync } from 'node:zlib';
import { fromBinary } from '@bufbuild/protobuf';
import { type FileDescriptorSet, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { compressedDescriptors } from '../gen/descriptors.js';

/** Decodes the descriptor set, which takes a few milliseconds. */
export function descriptorSet(): FileDescriptorSet {
  return fromBinary(FileDescriptorSetSchema, gunzipSync(Buffer.from(compressedDescriptors, 'base64')));
}

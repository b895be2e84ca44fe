// Loads the protobuf descriptors that buf built from proto/, for reflection and JSON conversion.

import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { fromBinary } from '@bufbuild/protobuf';
import { type FileDescriptorSet, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';

/**
 * Reads the descriptor set from disk, which takes a few milliseconds.
 *
 * @throws Error if proto/descriptors.binpb is missing
 */
export function descriptorSet(): FileDescriptorSet {
  return fromBinary(FileDescriptorSetSchema, readFileSync(descriptorsPath()));
}

/** proto/ is beside shared/ in the source tree, and beside dist/ once compiled. */
function descriptorsPath(): string {
  for (const folder of ['../../proto', '../../../proto']) {
    const path = fileURLToPath(new URL(`${folder}/descriptors.binpb`, import.meta.url));
    if (existsSync(path)) return path;
  }
  throw new Error('proto/descriptors.binpb is missing; reinstall Slipway');
}

// Maps keys, such as node identities, to the partitions that the instances of a cluster own.

import { createHash } from 'node:crypto';

export const partitionCount = 256;

/** Every partition number, in order. */
export const allPartitions: readonly number[] = Array.from({ length: partitionCount }, (_, index) => index);

/**
 * Returns the key's partition: the first byte of the SHA-256 of its UTF-8 encoding. Stored data and the instances of
 * other versions depend on this mapping, so it must never change.
 */
export function partitionOf(key: string): number {
  return createHash('sha256').update(key).digest().readUInt8(0);
}

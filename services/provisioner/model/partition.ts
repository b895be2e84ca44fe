// Assigns each identity to a partition, the unit of ownership in a cluster.

import { createHash } from 'node:crypto';

export const partitionCount = 256;

/** Every partition number, in ascending order. */
export const allPartitions: readonly number[] = Array.from({ length: partitionCount }, (_, index) => index);

/** Returns the first byte of the identity's SHA-256. Stored data depends on this function, so it must not change. */
export function partitionOf(identity: string): number {
  return createHash('sha256').update(identity).digest().readUInt8(0);
}

// Limits how far V8 lets the heap grow between garbage collections.

import { setFlagsFromString } from 'node:v8';

/**
 * Growth allowed over the live heap size at the last collection. On a machine with plenty of memory, V8's default
 * lets the heap quadruple, so a service with 60 MB of live data would use 250 MB.
 */
const growthPercent = 60;

/** Applies to the whole process. Call it at startup, before the heap grows. */
export function limitHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${growthPercent}`);
}

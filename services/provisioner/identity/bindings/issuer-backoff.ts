// Spaces out the runs of a machine that waits for its issuer, because each can occupy a worker until it times out.

import { LRUCache } from 'lru-cache';
import type { Applicant } from '../../model/binding.ts';

const initialMs = 5_000;
/** Shorter than backoff_max, so that machines join soon after a long outage. */
const maxMs = 5 * 60_000;
const maxMachines = 10_000;

export class IssuerBackoff {
  /** By node key, so that an impostor does not lengthen the wait of the name's machine. */
  readonly #delays = new LRUCache<string, number>({ max: maxMachines });

  /** Returns the milliseconds until the machine's next run. */
  next({ nodeKey }: Applicant): number {
    const delayMs = this.#delays.get(nodeKey) ?? initialMs;
    this.#delays.set(nodeKey, Math.min(2 * delayMs, maxMs));
    return delayMs;
  }
}

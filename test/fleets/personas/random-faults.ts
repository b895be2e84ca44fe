// Injects a changing set of random faults into a small share of the calls to nodes.

import { renameSync, writeFileSync } from 'node:fs';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import { between, oneOf } from '../../support/seeded-random.ts';

const rpcs = [
  'identify',
  'jwt',
  'key',
  'inventory',
  'certificates',
  'configure',
  'restart',
  'status',
  '*',
] as const;

/** Lost or late calls, node crashes and wrong replies. */
const kinds = [
  'drop-request',
  'drop-reply',
  'hang',
  'hang-after',
  'delay:700ms',
  'delay:4s',
  'duplicate',
  'crash-before',
  'crash-after',
  'reboot',
  'garbage',
  'wrong-identity',
  'error:UNAVAILABLE',
  'error:INTERNAL',
  'error:ABORTED',
  'error:PERMISSION_DENIED',
] as const;

const minFaults = 3;
const maxFaults = 8;

/** Returns three to eight lines for the fault file. Each affects 1 to 5 % of an RPC's calls. */
export function randomFaults(random: Random): string[] {
  return Array.from({ length: Math.floor(between(random, minFaults, maxFaults + 1)) }, () => {
    const percent = Math.floor(between(random, 1, 6));
    return `${oneOf(random, rpcs)}:${oneOf(random, kinds)}:0.0${percent}`;
  });
}

/**
 * Replaces the faults in the file every two to six seconds, and clears them when the signal aborts.
 *
 * @returns the number of fault sets written
 */
export async function rotateRandomFaults(
  file: string,
  random: Random,
  clock: Clock,
  signal: AbortSignal,
): Promise<number> {
  let changes = 0;
  while (!signal.aborted) {
    replace(file, randomFaults(random));
    changes++;
    await sleep(clock, between(random, 2_000, 6_000), signal).catch(() => {});
  }
  replace(file, []);
  return changes;
}

/** Replaces the file atomically. */
function replace(file: string, faults: readonly string[]): void {
  writeFileSync(`${file}.new`, faults.map((fault) => `${fault}\n`).join(''));
  renameSync(`${file}.new`, file);
}

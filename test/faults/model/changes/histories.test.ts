// Plays seeded histories of changes, whose rules are checked throughout.
// CHANGE_SEEDS and CHANGE_FIRST_SEED select the histories.

import { afterAll, expect, test } from 'vitest';
import { playHistory } from './history.ts';
import { type Situation, situations } from './situations.ts';

const { CHANGE_SEEDS, CHANGE_FIRST_SEED = '1' } = process.env;
const isGate = CHANGE_SEEDS === undefined;

/** If a change makes these miss a situation, a longer run prints seeds that reach it. */
const gateSeeds = [15, 26, 39, 46, 60, 65, 80];
const extendedSeeds = isGate ? range(1, 40).filter((seed) => !gateSeeds.includes(seed)) : [];
const seeds = isGate ? gateSeeds : range(Number(CHANGE_FIRST_SEED), Number(CHANGE_SEEDS));
const reached = new Map<number, ReadonlySet<Situation>>();
/** A test can have only one simulation that publishes, so a later test repeats this seed. */
const repeatedSeed = 15;
let firstCalls: unknown;

test.each(seeds)('changes keep their rules in the history of seed %i', async (seed) => {
  const { ledger, simulation } = await playHistory(seed);
  reached.set(seed, ledger.reached);
  if (seed === repeatedSeed) firstCalls = simulation.faults.calls;
});

test.runIf(isGate)('the histories reach every listed situation', () => {
  expect(situations.filter((situation) => seedsWith(situation).length === 0)).toEqual([]);
});

test.runIf(isGate)('a seed has the same history each time', { tags: 'extended' }, async () => {
  expect((await playHistory(repeatedSeed)).simulation.faults.calls).toEqual(firstCalls);
});

test.for(extendedSeeds)(
  'changes keep their rules in the history of seed %i',
  { tags: 'extended' },
  async (seed) => {
    await playHistory(seed);
  },
);

afterAll(() => {
  if (isGate) return;
  for (const situation of situations) {
    const found = seedsWith(situation);
    process.stdout.write(`${String(found.length).padStart(4)} ${situation}: ${found.slice(0, 30)}\n`);
  }
});

function seedsWith(situation: Situation): number[] {
  return seeds.filter((seed) => reached.get(seed)?.has(situation));
}

function range(first: number, length: number): number[] {
  return Array.from({ length }, (_, index) => first + index);
}

import { describe, expect, test } from 'vitest';
import { parseFaults } from '../../../services/mock-node/faults/parse.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { planOf } from './plan.ts';
import { randomFaults } from './random-faults.ts';
import { sizesOf } from './sizes.ts';

const minuteMs = 60_000;

test('the seed determines the plan and the random faults', () => {
  const planFrom = (seed: number) => planOf(seededRandom(seed), 8 * minuteMs);
  const faultsFrom = (seed: number) => {
    const random = seededRandom(seed);
    return Array.from({ length: 50 }, () => randomFaults(random));
  };
  expect(planFrom(7)).toEqual(planFrom(7));
  expect(faultsFrom(7)).toEqual(faultsFrom(7));
  expect(planFrom(8)).not.toEqual(planFrom(7));
  expect(faultsFrom(8)).not.toEqual(faultsFrom(7));
});

test('plans several kills of each service, in time order and within the duration', () => {
  const plan = planOf(seededRandom(7), 8 * minuteMs);
  for (const service of ['discovery', 'provisioner', 'mock-node']) {
    const kills = plan.filter((each) => each.kind === 'KILL' && each.service === service);
    expect(kills.length).toBeGreaterThan(1);
  }
  const times = plan.map(({ atMs }) => atMs);
  expect(times).toEqual([...times].sort((one, other) => one - other));
  expect(Math.max(...times)).toBeLessThan(8 * minuteMs);
});

test('the mock node can parse every random fault', () => {
  const random = seededRandom(7);
  const lines = Array.from({ length: 2_000 }, () => randomFaults(random)).flat();
  expect(lines.flatMap((line) => parseFaults(line).problems)).toEqual([]);
});

describe('sizes', () => {
  test('are read from the environment', () => {
    const env = { PERSONAS_NODES: '300', PERSONAS_MINUTES: '1.5', PERSONAS_SEED: '7' };
    expect(sizesOf(env)).toEqual({ nodes: 300, minutes: 1.5, seed: 7 });
    expect(sizesOf({})).toMatchObject({ nodes: 5_000, minutes: 10 });
  });

  test('are rejected with the variable name if they are not numbers', () => {
    expect(() => sizesOf({ PERSONAS_NODES: 'many' })).toThrow(
      'PERSONAS_NODES: expected a number above 0, got many',
    );
  });
});

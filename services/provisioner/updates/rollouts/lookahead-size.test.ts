import { expect, test } from 'vitest';
import { lookaheadSize } from './lookahead-size.ts';
import type { Rollout } from './rollout.ts';

test.each([
  [15_000, [], 15_000],
  [15_000, [100_000], 7_500],
  [15_000, [100_000, 200], 7_400],
  [3, [], 1_000],
  [150_000, [], 25_000],
])('with room for %i nodes and other rollouts of %j, a rollout calls in %i', (room, sizes, expected) => {
  const others = sizes.map(
    (nodes) => ({ state: 'RUNNING', nodes, next: 0, returned: [] as number[] }) as Rollout,
  );
  expect(lookaheadSize(room, [...others, { state: 'STOPPED' } as Rollout])).toBe(expected);
});

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { allPartitions } from '../model/partition.ts';
import { candidatesOf, shareOf } from './placement.ts';

it('gives every partition to one member, in equal shares, and moves few others if a member leaves', async () => {
  const lists = fc.uniqueArray(fc.stringMatching(/^[a-z0-9.-]{1,8}$/), { minLength: 2, maxLength: 5 });
  await fc.assert(
    fc.property(lists, (names) => {
      const all = names.flatMap((name) => [...shareOf(name, names)]);
      expect(all.sort((a, b) => a - b)).toEqual(allPartitions);
      const rest = names.slice(1);
      const moved = rest.flatMap((name) => {
        const [before, after] = [shareOf(name, names), shareOf(name, rest)];
        expect(before.size).toBeLessThanOrEqual(Math.ceil(allPartitions.length / names.length));
        return [...before].filter((partition) => !after.has(partition));
      });
      expect(moved.length).toBeLessThan(allPartitions.length / 10);
    }),
    { seed: 1, numRuns: 10 },
  );
});

it('uses standby members only if none is active', () => {
  const others = [
    { name: 'b', state: 'STANDBY' },
    { name: 'c', state: 'LEAVING' },
    { name: 'd', state: 'DOWN' },
  ] as const;
  expect(candidatesOf([{ name: 'a', state: 'ACTIVE' }, ...others])).toEqual(['a']);
  expect(candidatesOf(others)).toEqual(['b']);
});

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { allPartitions } from '../model/partition.js';
import { candidatesOf, shareOf } from './placement.js';

it('gives every partition to one member, and moves only the share of a member that leaves', () => {
  const lists = fc.uniqueArray(fc.stringMatching(/^[a-z0-9.-]{1,8}$/), { minLength: 2, maxLength: 5 });
  fc.assert(
    fc.property(lists, (names) => {
      const all = names.flatMap((name) => [...shareOf(name, names)]);
      expect(all.sort((a, b) => a - b)).toEqual(allPartitions);
      const rest = names.slice(1);
      for (const name of rest) {
        expect([...shareOf(name, rest)]).toEqual(expect.arrayContaining([...shareOf(name, names)]));
      }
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

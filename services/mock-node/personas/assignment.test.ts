import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { countsOf, type PersonaWeights, personasOf } from './assignment.ts';
import { misbehaviours } from './misbehaviour.ts';
import { type PersonaName, personaNames } from './persona.ts';

const mixed = { healthy: 70, slow: 10, dead: 8, flapping: 5, looping: 3, cloned: 2, lying: 2 };

const weights = fc
  .record(
    Object.fromEntries(personaNames.map((name) => [name, fc.integer({ min: 0, max: 1_000 })])) as Record<
      PersonaName,
      fc.Arbitrary<number>
    >,
  )
  .filter(({ cloned: _, ...others }) => Object.values(others).some((weight) => weight > 0));
const count = fc.integer({ min: 1, max: 600 });

function tally(names: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const name of names) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}

function sum(counts: Readonly<Record<string, number>>): number {
  return Object.values(counts).reduce((total, each) => total + each, 0);
}

describe('the nodes of a swarm', () => {
  test('are split by weights', () => {
    expect(countsOf(5_000, mixed)).toEqual({
      healthy: 3_500,
      slow: 500,
      dead: 400,
      flapping: 250,
      looping: 150,
      cloned: 100,
      lying: 100,
      ageing: 0,
    });
    expect(countsOf(10, { healthy: 1, slow: 1, dead: 1 })).toMatchObject({ healthy: 4, slow: 3, dead: 3 });
    expect(countsOf(3, { healthy: 0.2, ageing: 0.1 })).toMatchObject({ healthy: 2, ageing: 1 });
  });

  test('each get one persona, and none gets a persona with weight 0', async () => {
    await fc.assert(
      fc.property(count, weights, (nodes, given) => {
        const counts = countsOf(nodes, given);
        expect(sum(counts)).toBe(nodes);
        expect(counts.cloned % 2).toBe(0);
        for (const name of personaNames) if (given[name] === 0) expect(counts[name]).toBe(0);
        const assigned = personasOf(nodes, given);
        expect({ ...counts, ...tally(assigned.map(({ persona }) => persona.name)) }).toEqual(counts);
      }),
    );
  });

  test("are within two of each persona's share: one for rounding and one for an unpaired clone", async () => {
    await fc.assert(
      fc.property(count, weights, (nodes, given) => {
        const counts = countsOf(nodes, given);
        for (const name of personaNames) {
          const share = (nodes * given[name]) / sum(given);
          expect(Math.abs(counts[name] - share)).toBeLessThan(2);
        }
      }),
    );
  });

  test('have the same personas for the same weights', () => {
    expect(personasOf(500, mixed)).toEqual(personasOf(500, { ...mixed }));
  });

  test('have each persona spread evenly', () => {
    const assigned = personasOf(5_000, mixed);
    for (const [name, total] of Object.entries(countsOf(5_000, mixed))) {
      for (let block = 0; block < 10; block++) {
        const inBlock = assigned.slice(block * 500, block * 500 + 500);
        const found = inBlock.filter(({ persona }) => persona.name === name).length;
        expect(Math.abs(found - total / 10), `${name} in block ${block}`).toBeLessThanOrEqual(1);
      }
    }
  });

  test('carry the persona in their names', () => {
    const assigned = personasOf(2, { slow: 1, dead: 1 }, 'web.example.net');
    expect(assigned.map(({ identity }) => identity)).toEqual([
      'web-00001-slow.example.net',
      'web-00002-dead.example.net',
    ]);
    expect(() => personasOf(2, { slow: 1 }, 'a'.repeat(250))).toThrow('too long');
  });
});

describe('clones', () => {
  test('are pairs of machines that share an identity', () => {
    const assigned = personasOf(5_000, mixed);
    const clones = assigned.filter(({ persona }) => persona.name === 'cloned');
    expect(new Set(clones.map(({ machine }) => machine)).size).toBe(100);
    const machines = tally(clones.map(({ identity }) => identity));
    expect(Object.values(machines)).toEqual(Array(50).fill(2));
    for (const [index, { identity, machine }] of clones.entries()) {
      expect(identity).toBe(index % 2 === 0 ? machine : clones[index - 1]?.machine);
    }
    expect(new Set(assigned.map(({ identity }) => identity)).size).toBe(4_950);
  });

  test('are always paired, and an odd one gets another persona', () => {
    expect(countsOf(50, mixed)).toMatchObject({ cloned: 0, lying: 1 });
    expect(countsOf(3, { cloned: 1, slow: 1e-9 })).toMatchObject({ cloned: 2, slow: 1 });
    expect(countsOf(4, { cloned: 1 })).toMatchObject({ cloned: 4 });
    expect(() => countsOf(3, { cloned: 1 })).toThrow('the number of nodes must be even');
  });
});

test.each<[PersonaWeights]>([[{}], [{ slow: 0 }]])('fails without a positive weight: %j', (none) => {
  expect(() => countsOf(5, none)).toThrow('no weight is above 0');
});

test('the variants of a persona are assigned round-robin', () => {
  const kindsOf = (name: PersonaName) =>
    tally(personasOf(80, { [name]: 1 }).map(({ persona }) => persona.kind));
  expect(kindsOf('dead')).toEqual({ refusing: 40, silent: 40 });
  expect(kindsOf('looping')).toEqual({ refusing: 40, returning: 40 });
  expect(kindsOf('lying')).toEqual(Object.fromEntries(misbehaviours.map(({ kind }) => [kind, 10])));
  expect(kindsOf('slow')).toEqual({ '': 80 });
});

import { expect, test } from 'vitest';
import { diskFiles } from '../../../shared/agent/state/files.ts';
import { type FaultedRpc, rpcOfWord } from '../faults/fault.ts';
import { personasOf } from './assignment.ts';
import type { PersonaName } from './persona.ts';
import { SwarmPersonas } from './swarm-personas.ts';

/** Returns the personas of a swarm with one node. */
function only(name: PersonaName, random: () => number = Math.random): SwarmPersonas {
  return new SwarmPersonas(personasOf(1, { [name]: 1 }), random);
}

function delayOf(personas: SwarmPersonas, rpc: FaultedRpc): number {
  const delays = personas
    .selectEffects(0, rpc)
    .map((effect) => (effect.kind === 'delay' ? effect.delayMs : Number.NaN));
  return delays.reduce((total, ms) => total + ms, 0);
}

test('slow nodes delay each call by 0.2 to 3 s, and Identify by no more than 1.5 s', () => {
  const [fastest, slowest, usual] = [only('slow', () => 0.9), only('slow', () => 0.1), only('slow')];
  for (const rpc of Object.values(rpcOfWord)) {
    expect(delayOf(fastest, rpc), rpc).toBe(200);
    expect(delayOf(slowest, rpc), rpc).toBe(rpc === 'Identify' ? 1_500 : 3_000);
  }
  const delays = Array.from({ length: 200 }, () => delayOf(usual, 'Restart'));
  expect(new Set(delays).size).toBeGreaterThan(4);
});

test('healthy nodes have no faults of their own, and lying nodes have those of their misbehaviour', () => {
  expect(only('healthy').selectEffects(0, 'Identify')).toEqual([]);
  expect(new SwarmPersonas(undefined, Math.random).selectEffects(0, 'Identify')).toEqual([]);
  const lyingNodes = new SwarmPersonas(personasOf(8, { lying: 1 }), Math.random);
  const indices = Array.from({ length: 8 }, (_, index) => index);
  const effectsOn = (rpc: FaultedRpc) =>
    indices.flatMap((index) => lyingNodes.selectEffects(index, rpc).map(({ kind }) => kind));
  expect(effectsOn('Identify')).toEqual(['wrong-identity']);
  expect(effectsOn('GetInventory')).toEqual(['garbage']);
  expect(new Set(effectsOn('Configure'))).toEqual(new Set(['wrong-digest']));
  expect(effectsOn('GetRunStatus')).toEqual([]);
});

test('returns the behaviour of each persona', () => {
  expect(only('ageing').behaviourOf(0)).toMatchObject({ release: '0.0.1-old', upgradable: true });
  expect(only('flapping').behaviourOf(0)).toMatchObject({ meanTimeToCrashMs: 5_000 });
  expect(only('healthy').behaviourOf(0).wrapFiles(diskFiles)).toBe(diskFiles);
  expect(only('dead').connectionHandlingOf(0)).toBe('RESET');
  expect(only('flapping').connectionHandlingOf(0)).toBe('SERVED');
});

test('counts the nodes with each persona, if personas are assigned', () => {
  expect(new SwarmPersonas(undefined, Math.random).counts).toBeUndefined();
  expect(new SwarmPersonas(personasOf(10, { healthy: 6, cloned: 4 }), Math.random).counts).toMatchObject({
    healthy: 6,
    cloned: 4,
    dead: 0,
  });
});

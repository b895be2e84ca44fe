import { expect, test } from 'vitest';
import type { Identity } from '../../../../shared/model/identity.ts';
import { FakeHelper } from '../../../../test/support/fakes/fake-helper.ts';
import type { HelperInput } from '../../model/helper.ts';
import { LastInputs } from './last-inputs.ts';

function inputFor(identity: string, factsJson = '{}'): HelperInput {
  return {
    identity: identity as Identity,
    inventory: {
      version: '',
      upgradable: false,
      agents: [],
      classes: [],
      collectives: [],
      mainCollective: '',
      dataPlugins: [],
      machinesJson: '[]',
      factsJson,
    },
  };
}

async function cachedFactsAfter(inputs: LastInputs, ...calls: readonly HelperInput[]): Promise<string[]> {
  const helper = inputs.recording(new FakeHelper());
  for (const input of calls) await helper.ask(input, new AbortController().signal);
  return ['a', 'b', 'c'].flatMap((identity) => inputs.of(identity as Identity)?.inventory.factsJson ?? []);
}

test('caches the last input for each node', async () => {
  const calls = [inputFor('a', '1'), inputFor('b', '2'), inputFor('a', '3')];
  expect(await cachedFactsAfter(new LastInputs(), ...calls)).toEqual(['3', '2']);
});

test('evicts the oldest inputs above the entry limit', async () => {
  const inputs = new LastInputs({ entries: 2, size: 1_000_000 });
  expect(
    await cachedFactsAfter(
      inputs,
      inputFor('a', '1'),
      inputFor('b', '2'),
      inputFor('a', '3'),
      inputFor('c', '4'),
    ),
  ).toEqual(['3', '4']);
});

test('evicts the oldest inputs above the size limit', async () => {
  const inputs = new LastInputs({ entries: 10, size: 1_000 });
  const facts = 'x'.repeat(400);
  expect(
    await cachedFactsAfter(inputs, inputFor('a', facts), inputFor('b', facts), inputFor('c', '1')),
  ).toEqual([facts, '1']);
  // An input over the limit is not stored, and evicts only its own node's previous input.
  expect(await cachedFactsAfter(inputs, inputFor('b', 'y'.repeat(2_000)))).toEqual(['1']);
  expect(inputs.of(inputFor('b').identity)).toBeUndefined();
});

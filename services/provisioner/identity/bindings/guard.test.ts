import { expect, test } from 'vitest';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import type { Machine, NodeKeysMode } from '../../model/binding.ts';
import { type NodeAgent, NodeCallError } from '../../model/node-agent.ts';
import { allPartitions } from '../../model/partition.ts';
import { type IdentifyOptions, withIdentifiedNode } from '../../operator/identify-node.ts';
import { guarded } from './guard.ts';

const [node, stranger] = [machine('n1', 1), machine('n1', 2)];
const keyless = { identity: node.identity };

test.each<[NodeKeysMode, object | undefined, string, Machine, string | undefined]>([
  ['off', undefined, 'a key', node, undefined],
  ['optional', undefined, 'no key', keyless, undefined],
  ['required', undefined, 'no key', keyless, 'KEY_REQUIRED'],
  ['optional', undefined, 'a key', node, 'pending'],
  ['optional', { provisional: true }, 'the key', node, 'pending'],
  ['optional', {}, 'the key', node, 'bound'],
  ['optional', {}, 'another key', stranger, 'KEY_MISMATCH'],
  ['optional', {}, 'no key', keyless, 'KEY_MISMATCH'],
  ['optional', { rebindable: true }, 'another key', stranger, 'rebinding'],
  ['off', { retired: { at: 1, by: 'eve' } }, 'the key', node, 'NODE_RETIRED'],
])('checks Identify with node_keys %s, the binding %j and %s', async (mode, binding, _, answer, expected) => {
  const keys = await openNodeKeys({ mode });
  if (binding !== undefined) await keys.bind(node, binding);
  const agent = guarded({ identify: async () => answer } as unknown as NodeAgent, keys);
  const result = await agent.identify({ timeoutMs: 1, signal: new AbortController().signal }).then(
    ({ enrolment, isRebinding }) => (isRebinding ? 'rebinding' : enrolment),
    (error) =>
      error instanceof NodeCallError && error.failure.kind === 'KEY_REFUSED' ? error.failure.reason : error,
  );
  expect(result).toBe(expected);
});

test('no command reaches a machine after its name has moved to another member', async () => {
  const keys = await openNodeKeys();
  await keys.bind(node);
  keys.bindings.forget(allPartitions);
  const agent = guarded({ identify: async () => stranger, close: () => {} } as unknown as NodeAgent, keys);
  const command = withIdentifiedNode(
    { dial: () => agent } as unknown as IdentifyOptions,
    node.identity,
    { kind: 'KNOWN', node: { ...stranger, certificateSha256: '' } as never },
    new AbortController().signal,
    () => 'sent',
  );
  await expect(command).rejects.toMatchObject({ reason: 'NO_OWNER' });
});

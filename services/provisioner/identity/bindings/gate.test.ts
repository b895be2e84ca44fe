import { expect, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { gone, provisionedEvent, sighted } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';

const [node, stranger] = [machine('n1', 1), machine('n1', 2)];
const runId = newRunId();
const confirmed = nodeRecord('n1', {
  expectConfigured: true,
  confirmed: { at: 1, runId, configurationDigest: 'd1' },
});

/** A sighting, a report of the confirmed run, and a shutdown. */
function eventsOf(from: object) {
  return [
    sighted('n1', 1, from),
    provisionedEvent('n1', 1, runId, 'd1', from),
    gone('n1', 1, 'SHUTDOWN', from),
  ];
}

test.each([
  ['its own key', {}, node, [true, true, true], []],
  ['another key', {}, stranger, [false, false, false], ['KEY_MISMATCH']],
  ['no key', {}, {}, [false, false, false], ['KEY_MISMATCH']],
  ['another key in a rebind window', { rebindable: true }, stranger, [true, false, true], ['KEY_MISMATCH']],
  ['its retired key', { retired: { at: 1, by: 'eve' } }, node, [false, false, false], ['NODE_RETIRED']],
])('filters the events of a bound name with %s', async (_, binding, from, admitted, reasons) => {
  const { gate, bind, refused } = await openNodeKeys();
  await bind(node, binding);
  expect(eventsOf(from).map((event) => gate.admits(event))).toEqual(admitted);
  expect(await refused()).toEqual(reasons);
});

test.each([
  ['off', true],
  ['optional', true],
  ['required', false],
] as const)('with node_keys %s, admits a keyless node: %s', async (mode, isAdmitted) => {
  expect((await openNodeKeys({ mode })).gate.admits(sighted('n1'))).toBe(isAdmitted);
});

test('a key for a confirmed, unbound name must report the confirmed run', async () => {
  const { gate, refused } = await openNodeKeys({ recordOf: () => confirmed });
  const others = [
    provisionedEvent('n1', 1, newRunId(), 'd1', node),
    provisionedEvent('n1', 1, runId, 'd2', node),
  ];
  expect([...eventsOf(node), ...others].map((event) => gate.admits(event))).toEqual([
    false,
    true,
    false,
    false,
    false,
  ]);
  expect(await refused()).toEqual(['APPROVAL_REQUIRED']);
});

test('admits a key for a confirmed name whose return was requested', async () => {
  const { gate } = await openNodeKeys({ recordOf: () => ({ ...confirmed, returnRequested: true }) });
  expect(gate.admits(sighted('n1', 1, node))).toBe(true);
});

test('lists an enrolled node whose key the store does not know', async () => {
  const { gate, refused } = await openNodeKeys();
  expect(gate.admits(provisionedEvent('n1', 1, runId, 'd1', { ...node, enrolled: true }))).toBe(false);
  expect(await refused()).toEqual(['KEY_UNKNOWN']);
});

test("drops a stranger's conflict with a bound node, and lists one for an unbound name", async () => {
  const { gate, bind, refused } = await openNodeKeys();
  const conflict = {
    ...sighted('n1', 1, node),
    type: 'CONFLICT',
    newcomerAddress: stranger.address,
    newcomerBootId: undefined,
    newcomerKey: stranger.nodeKey,
  } as const;
  expect(gate.admits(conflict)).toBe(true);
  expect(await refused()).toEqual(['NAME_CONTESTED']);
  await bind(node);
  expect(gate.admits(conflict)).toBe(false);
});

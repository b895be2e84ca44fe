import { expect, test } from 'vitest';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { sighted } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { memoryDeliveries } from '../../../../test/support/plans.ts';
import { BindingCommands, type BindingCommandsOptions } from './commands.ts';

const [node, stranger] = [machine('n1', 1), machine('n1', 2)];
const { identity } = node;

async function open(options: Parameters<typeof openNodeKeys>[0] = {}) {
  const keys = await openNodeKeys(options);
  const commands = new BindingCommands({
    deliveries: memoryDeliveries().deliveries,
    ...keys,
    events: { publish: () => {} },
    records: { get: () => undefined },
    scheduler: { hostReader: { get: () => undefined }, requests: { release: () => undefined } },
  } as unknown as BindingCommandsOptions);
  const approve = (nodeKey?: typeof node.nodeKey) =>
    commands.approve({ identity, nodeKey, unverified: nodeKey === undefined }, 'eve');
  return { ...keys, approve };
}

test('the name alone approves a machine whose token was checked, even in a flood of other claims', async () => {
  const { enroller, keyRefusals, token, approve, clock } = await open();
  await enroller.enrol(node, await token({ requiresApproval: true }));
  await clock.advance(1_000);
  for (let n = 0; n < 1_000; n++)
    keyRefusals.record(machine(`x${n}`, 3), { reason: 'KEY_UNKNOWN', message: '' });
  expect((await keyRefusals.pending()).machines[0]).toMatchObject({
    refusal: { identity },
    needsFingerprint: '',
  });
  expect((await approve()).after?.nodeKey).toBe(node.nodeKey);
});

test("the name alone does not give away a confirmed node's name", async () => {
  const { gate, approve } = await open({ recordOf: () => nodeRecord('n1', { expectConfigured: true }) });
  expect(gate.admits(sighted('n1', 1, stranger))).toBe(false);
  await expect(approve()).rejects.toMatchObject({ reason: 'FINGERPRINT_REQUIRED' });
});

test('a restore closes enrolment on a site that has only approved nodes', async () => {
  const { enrolmentSwitch, eventLog, approve } = await open();
  await approve(node.nodeKey);
  eventLog.logId = 'second';
  expect(await enrolmentSwitch.allows()).toBe(false);
});

test('an approved key does not inherit the claims of a machine that was never configured', async () => {
  const { enroller, token, approve } = await open();
  await enroller.enrol(stranger, await token({ extensions: { role: 'db' } }));
  await approve(node.nodeKey);
  expect(await enroller.enrol(node, await token({ extensions: { role: 'web' } }))).toMatchObject({
    claimsJson: expect.stringContaining('"role":"web"'),
  });
});

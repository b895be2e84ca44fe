import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { newRunId, type RunId } from '../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { memoryDeliveries } from '../../../../test/support/plans.ts';
import type { Delivery } from '../../model/delivery.ts';
import type { NodeEvent, SightedNode } from '../../model/node-event.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { OutputFilter, type OutputFilterOptions } from './output-filter.ts';

const earlierRunId = newRunId();
const runId = newRunId();
const node = { identity: 'web-1' } as SightedNode;
const summary = 'hooks.check exited with code 1';
const message = `${summary}\nuse planted-value`;
const withheld = expect.stringMatching(/^hooks.check exited with code 1\nThe output may contain a secret.*$/);
const awaited = { identity: node.identity, run: { runId } } as NodeRecord;

function failure(): NodeEvent {
  return { type: 'STARTUP', node, activationFailure: { runId, message } };
}

function setUp(
  mayHaveSecrets: OutputFilterOptions['mayHaveSecrets'],
  recordOf: OutputFilterOptions['recordOf'] = () => awaited,
) {
  const passed: string[] = [];
  const handle = (event: NodeEvent) => {
    if (event.type === 'PROVISIONED') passed.push(event.updateFailure?.message ?? '');
    else passed.push('activationFailure' in event ? event.activationFailure.message : event.type);
  };
  const site = { isOwner: true };
  const filter = new OutputFilter({
    signal: new AbortController().signal,
    intake: { handle },
    recordOf,
    mayHaveSecrets,
    owns: () => site.isOwner,
    clock: systemClock,
    log: silentLogger(),
  });
  return { filter, passed, site };
}

function delivery(id: RunId, hasSecrets?: true): Delivery {
  const credentials = { helperSigns: false, ssldir: '' };
  return { runId: id, hasSecrets, profile: 'web', revision: 'r', credentials, digestKey: 'k', digests: {} };
}

const fromHelper = { ...delivery(runId), profile: '' };

test.each([
  ['keeps the output of a node without secrets', [delivery(runId)], message],
  ["keeps the output of a helper's public files", [{ ...fromHelper, isPublic: true as const }], message],
  ["removes the output if an older release stored the helper's delivery", [fromHelper], withheld],
  ['removes the output if the run delivered a secret', [delivery(runId, true)], withheld],
  [
    'removes the output if the run dropped the last secret of the site',
    [delivery(earlierRunId, true), delivery(runId)],
    withheld,
  ],
  ['removes the output if the site has lost the delivery', [], withheld],
])('%s', async (_title, stored, expected) => {
  const { deliveries } = memoryDeliveries();
  for (const each of stored) await deliveries.store(node.identity, each);
  const { filter, passed } = setUp((record, each) => deliveries.mayHaveSecrets(record, each));
  filter.handle(failure());
  await vi.waitFor(() => expect(passed).toEqual([expected]));
});

test.each([
  [true, withheld],
  [false, message],
])("applies the rule to a renewal's failure if the node may have secrets: %s", async (answer, expected) => {
  const renewing = { identity: node.identity, renewal: { runId, state: 'SENT' } } as NodeRecord;
  const { filter, passed } = setUp(
    async () => answer,
    () => renewing,
  );
  filter.handle({ type: 'PROVISIONED', node, updateFailure: { runId, message } } as NodeEvent);
  await vi.waitFor(() => expect(passed).toEqual([expected]));
});

test("keeps the order of a node's events, and does not delay other nodes", async () => {
  const { filter, passed } = setUp(async () => true);
  filter.handle(failure());
  filter.handle({ type: 'SHUTDOWN', node });
  filter.handle({ type: 'EXPIRED', node: { identity: 'web-2' } as SightedNode });
  await vi.waitFor(() => expect(passed).toEqual(['EXPIRED', withheld, 'SHUTDOWN']));
});

test.each([
  ["keeps it for a profile's secrets", [delivery(runId, true)], undefined, message],
  ['keeps it if the site has lost the delivery', [], undefined, message],
  [
    "removes it if the node may still have a helper's secrets",
    [{ ...fromHelper, runId: earlierRunId }, delivery(runId, true)],
    undefined,
    withheld,
  ],
  ["removes that of a new agent's trial", [delivery(runId, true)], 'AGENT_UPGRADE_FAILED' as const, withheld],
])('if the agent has masked the output, %s', async (_title, stored, cause, expected) => {
  const { deliveries } = memoryDeliveries();
  for (const each of stored) await deliveries.store(node.identity, each);
  const { filter, passed } = setUp((record, each) => deliveries.mayHaveSecrets(record, each));
  filter.handle({ type: 'STARTUP', node, activationFailure: { runId, message, secretsMasked: true, cause } });
  await vi.waitFor(() => expect(passed).toEqual([expected]));
});

test('removes the output during an outage of the store', async () => {
  const { filter, passed } = setUp(() => Promise.reject(new Error('down')));
  filter.handle(failure());
  await vi.waitFor(() => expect(passed).toEqual([withheld]));
});

test.each([
  ['a repeat', { ...awaited, run: { runId, confirmation: 'ACTIVATION_FAILED' } } as NodeRecord],
  ['the failure of an unknown node', undefined],
])('passes on %s at once, without its output and without a lookup', (_title, record) => {
  const lookUp = vi.fn(async () => false);
  const { filter, passed } = setUp(lookUp, () => record);
  filter.handle(failure());
  expect(passed).toEqual([withheld]);
  expect(lookUp).not.toHaveBeenCalled();
});

test('drops the event if the node has moved to another member meanwhile', async () => {
  const { filter, passed, site } = setUp(async () => false);
  filter.handle(failure());
  site.isOwner = false;
  await setImmediate();
  expect(passed).toEqual([]);
});

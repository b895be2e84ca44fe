import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { newRunId } from '../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { RecalledSecrets } from '../../model/delivery.ts';
import type { NodeEvent, SightedNode } from '../../model/node-event.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { FailureMasker } from './failure-masker.ts';

const runId = newRunId();
const node = { identity: 'web-1' } as SightedNode;
const summary = 'hooks.check exited with code 1';
const known = { values: [new Secret('planted-value')], isComplete: true };

function failure(secretsMasked = false): NodeEvent {
  return {
    type: 'STARTUP',
    node,
    activationFailure: { runId, message: `${summary}\nuse planted-value`, secretsMasked },
  };
}

function setUp(lookUp: () => Promise<RecalledSecrets>, confirmation?: 'ACTIVATION_FAILED') {
  const passed: string[] = [];
  const handle = (event: NodeEvent) =>
    passed.push('activationFailure' in event ? event.activationFailure.message : event.type);
  const site = { isOwner: true };
  const masker = new FailureMasker({
    signal: new AbortController().signal,
    intake: { handle },
    recordOf: () => ({ identity: node.identity, run: { runId, confirmation } }) as NodeRecord,
    secretsOf: lookUp,
    owns: () => site.isOwner,
    clock: systemClock,
    log: silentLogger(),
  });
  return { masker, passed, site };
}

test("keeps the order of a node's events, and does not delay other nodes", async () => {
  const { masker, passed } = setUp(async () => known);
  masker.handle(failure());
  masker.handle({ type: 'SHUTDOWN', node });
  masker.handle({ type: 'EXPIRED', node: { identity: 'web-2' } as SightedNode });
  await vi.waitFor(() => expect(passed).toEqual(['EXPIRED', `${summary}\nuse [secret]`, 'SHUTDOWN']));
});

test.each([false, true])(
  'keeps the output during an outage of the store only if it is masked: %s',
  async (isMasked) => {
    const { masker, passed } = setUp(() => Promise.reject(new Error('down')));
    masker.handle(failure(isMasked));
    await vi.waitFor(() => expect(passed).toHaveLength(1));
    expect(passed[0]?.includes('\nuse ')).toBe(isMasked);
  },
);

test('passes on a repeat at once, without its output and without a lookup', () => {
  const lookUp = vi.fn(async () => known);
  const { masker, passed } = setUp(lookUp, 'ACTIVATION_FAILED');
  masker.handle(failure());
  expect(passed).toEqual([summary]);
  expect(lookUp).not.toHaveBeenCalled();
});

test('drops the event if the node has moved to another member meanwhile', async () => {
  const { masker, passed, site } = setUp(async () => ({ values: [], isComplete: true }));
  masker.handle(failure());
  site.isOwner = false;
  await setImmediate();
  expect(passed).toEqual([]);
});

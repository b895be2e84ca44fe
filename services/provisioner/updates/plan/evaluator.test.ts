import { expect, test } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import type { RunId } from '../../../../shared/model/identity.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { inputFor, memoryDeliveries } from '../../../../test/support/plans.ts';
import { parseReply } from '../../content/helper/reply.ts';
import type { HelperReply } from '../../model/helper.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { Evaluator } from './evaluator.ts';
import type { Verdict } from './verdict.ts';

const firstRun = 'run1' as RunId;
const secondRun = 'run2' as RunId;
const lostRun = 'run3' as RunId;
const features = { jwt: true, ed25519: true, pki: false, upgrades: true, files: true };
const update = { runId: secondRun, by: '', force: false, revision: '', deadline: 1, message: '', since: 1 };

function replyWith(content: string): HelperReply {
  return parseReply(JSON.stringify({ files: [{ path: 'a', content }] }), { filesEnabled: true });
}

/** The node was sent the contents `first` and `second`, and has `first`. No reply names a profile. */
async function verdictFor(reply: HelperReply, overrides: Partial<NodeRecord>): Promise<Verdict> {
  const { deliveries, keyedStore } = memoryDeliveries();
  const first = await deliveries.describe(firstRun, inputFor('n1'), replyWith('first'));
  const second = await deliveries.describe(secondRun, inputFor('n1'), replyWith('second'));
  const evaluator = new Evaluator({
    config: { features, helper_dry_run: false, upgrades_optional: false },
    trust: { enrolment: { serverJwtValidityMs: 3_600_000 } },
    helper: { askProfiles: async () => reply },
    siteHelper: undefined,
    deliveries: {
      isEnabled: true,
      list: async () => [first, second],
      digest: deliveries.digest.bind(deliveries),
    },
    keyedStore,
    clock: systemClock,
  });
  const confirmed = { at: 0, runId: firstRun };
  const record = nodeRecord('n1', { state: 'CONFIRMED', confirmed, lastDelivered: firstRun, ...overrides });
  return await evaluator.verdict(record, { authorities: {}, signal: new AbortController().signal });
}

test.each([
  ['is installed', firstRun, { result: 'UNCHANGED' }],
  ['has other content', secondRun, { reason: 'NODE_REVERTED' }],
  ['is lost', lostRun, { reason: 'NODE_REVERTED' }],
])("checks a helper's unchanged node whose last delivery %s", async (_, lastDelivered, expected) => {
  expect(await verdictFor(replyWith('first'), { lastDelivered })).toMatchObject(expected);
});

test.each([
  [{ refuse: true }, 'NODE_REFUSED'],
  [{ defer: true }, 'DEFERRED'],
  [{ shutdown: true }, 'NOT_UPDATABLE'],
] as const)('reports %j as a hidden failure only if the node cannot be compared', async (action, reason) => {
  const reply = { ...replyWith('first'), ...action };
  expect(await verdictFor(reply, { updatedBy: lostRun })).toMatchObject({ hiddenFailure: reason });
  expect(await verdictFor(reply, {})).not.toHaveProperty('hiddenFailure');
});

test('an unconfirmed update hides a comparison, but not a predicted failure', async () => {
  const record: Partial<NodeRecord> = { update: { ...update, state: 'SENT', reason: '' } };
  const reply = replyWith('second');
  expect(await verdictFor(reply, record)).toMatchObject({ reason: 'UPDATE_UNCONFIRMED' });
  expect(await verdictFor({ ...reply, refuse: true }, record)).toMatchObject({ reason: 'NODE_REFUSED' });
});

test("only new content supersedes the failed update of a helper's node", async () => {
  const record: Partial<NodeRecord> = { update: { ...update, state: 'FAILED', reason: 'ACTIVATION_FAILED' } };
  expect(await verdictFor(replyWith('first'), record)).toMatchObject({ supersedes: undefined });
  expect(await verdictFor(replyWith('second'), record)).toMatchObject({ supersedes: undefined });
  expect(await verdictFor(replyWith('third'), record)).toMatchObject({ supersedes: secondRun });
});

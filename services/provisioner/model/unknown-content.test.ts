import { expect, test } from 'vitest';
import type { RunId } from '../../../shared/model/identity.ts';
import type { Delivery } from './delivery.ts';
import { matchDeliveries } from './delivery-match.ts';
import type { NodeRecord } from './node-record.ts';
import { isUnknownContent } from './unknown-content.ts';

const [first, second, third] = ['1', '2', '3'] as [RunId, RunId, RunId];
const delivery = (runId: RunId, fields = {}) =>
  ({ runId, digestKey: 'key', digests: {}, credentials: {}, issued: [], ...fields }) as unknown as Delivery;
const renewalOfLost = delivery(third, { digestKey: '', configurationId: second, renewal: true });

test.each([
  ['the stored configuration', false, second, [delivery(first), delivery(second)], second, undefined],
  ['an older configuration after a snapshot', false, first, [delivery(second)], second, undefined],
  [
    'a recorded run that stored no delivery',
    false,
    first,
    [],
    first,
    { runId: first, outcome: 'PROVISIONED' },
  ],
  ['an update after the backup', true, second, [delivery(first)], first, undefined],
  ['the same after a renewal', true, third, [delivery(first), renewalOfLost], second, undefined],
  ['the same after a failed update', true, second, [delivery(first), delivery(third)], second, undefined],
  ['a first configuration after the backup', true, first, [], undefined, undefined],
  ['a run that was in progress during the backup', true, first, [], undefined, { runId: first }],
] as const)('%s is unknown: %s', (_, expected, runId, stored, lastRun, run) => {
  const match = matchDeliveries(stored, { runId }, lastRun);
  expect(isUnknownContent(match, { run } as NodeRecord)).toBe(expected);
});

test("a profile's configuration is unknown if only the record has survived a failover", () => {
  const record = { run: { runId: first, outcome: 'PROVISIONED' }, profile: 'db' } as NodeRecord;
  expect(isUnknownContent(matchDeliveries([], { runId: first }, first), record)).toBe(true);
});

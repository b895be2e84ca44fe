import { expect, test } from 'vitest';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { NodeDiagnosis } from '../diagnosis/diagnose.ts';
import { mergeSummaries, type Summary, summarise } from './summary.ts';

/** Each node has failed an update in the rollout that its name starts with, and so is also outdated. */
function summaryOf(...names: string[]): Summary {
  const diagnose = ({ identity }: { identity: string }) =>
    ({
      health: 'FAILING',
      findings: [
        { code: 'UPDATE_FAILED', origin: identity.charAt(0) },
        { code: 'OUTDATED', secondary: true },
      ],
    }) as unknown as NodeDiagnosis;
  return summarise(
    names.map((name) => nodeRecord(name)),
    diagnose,
    0,
  );
}

const counts = (groups: Summary['causes']) =>
  groups?.map(({ first, count }) => [first.code, first.origin, count]);

test('groups causes by origin without secondary findings, and still counts every code', () => {
  const { groups, causes } = mergeSummaries([summaryOf('a1', 'b1'), summaryOf('a2')]);
  expect(counts(causes)).toEqual([
    ['UPDATE_FAILED', 'a', 2],
    ['UPDATE_FAILED', 'b', 1],
  ]);
  expect(counts(groups)).toEqual([
    ['UPDATE_FAILED', 'a', 3],
    ['OUTDATED', undefined, 3],
  ]);
});

import { expect, test } from 'vitest';
import { initialProgress } from './progress.ts';
import { summaryLines } from './summary.ts';

test('prints one line if every node was confirmed', () => {
  const progress = { ...initialProgress, confirmed: 25 };
  expect(summaryLines({ nodes: 25, progress, seconds: 2.04, endedEarly: undefined }, '')).toEqual([
    '25 of 25 nodes confirmed in 2.0 s',
  ]);
});

test('counts the names that are bound', () => {
  const progress = { ...initialProgress, confirmed: 24, bound: 24 };
  expect(summaryLines({ nodes: 25, progress, seconds: 2, endedEarly: undefined }, '').slice(1)).toEqual([
    '24 of 25 names bound to node keys, with one use of the token each',
  ]);
});

test('lists failure reasons, most common first, each with its latest example', () => {
  const log = [
    {
      identity: 'a',
      outcome: 'FAILED',
      reason: 'HELPER_EXIT',
      message: 'the helper exited with code 3: oops',
    },
    {
      identity: 'b',
      outcome: 'FAILED',
      reason: 'HELPER_EXIT',
      message: 'the helper exited with code 3\nmore',
    },
    { identity: 'c', outcome: 'FAILED', reason: 'UNREACHABLE', message: 'nobody \u001b[2J' },
    { identity: 'd', outcome: 'PROVISIONED' },
  ].map((line) => JSON.stringify(line));
  const reasons = new Map([
    ['UNREACHABLE', 1],
    ['HELPER_EXIT', 2],
  ]);
  const progress = { ...initialProgress, confirmed: 1, failedRuns: 3, reasons };
  const lines = summaryLines(
    { nodes: 4, progress, seconds: 9, endedEarly: undefined },
    [...log, '{"outcome":"FAILED","cut o'].join('\n'),
  );
  expect(lines).toEqual([
    '1 of 4 nodes confirmed in 9.0 s',
    '3 runs failed:',
    '  2 × HELPER_EXIT, latest: b: the helper exited with code 3 | more',
    '  1 × UNREACHABLE, latest: c: nobody \\u{1b}[2J',
  ]);
});

test('reports a stall, missed confirmations, shutdowns and deferrals', () => {
  const progress = { ...initialProgress, missed: 1, shutDown: 2, deferredRuns: 3 };
  expect(summaryLines({ nodes: 5, progress, seconds: 1, endedEarly: 'STUCK' }, '')).toEqual([
    '0 of 5 nodes confirmed in 1.0 s',
    'stopped: no progress for a minute',
    '1 were provisioned but did not confirm in time',
    '2 were shut down by the helper',
    '3 runs were deferred by the helper or the node',
  ]);
});

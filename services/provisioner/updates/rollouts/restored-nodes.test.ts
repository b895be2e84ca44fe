import { expect, test } from 'vitest';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import type { RecordedInstallation } from '../../model/node-record.ts';
import { whyLeftAlone } from './restored-nodes.ts';

/** The node `a` has newer content, `b` has not checked in since the restore, and `c` agrees with the store. */
function restoredSite(): RolloutSite {
  const site = new RolloutSite('abc');
  const reported = (identity: string, fields: Partial<RecordedInstallation>) => {
    const runId = site.records.get(identity)?.confirmed?.runId;
    site.change(identity, {
      installation: { runId, reportKey: 'log,boot', ...fields } as RecordedInstallation,
    });
  };
  reported('a', { isUnknown: true });
  reported('b', { reportKey: 'earlier,boot' });
  reported('c', {});
  site.isStoreRestored = true;
  return site;
}

const newer = 'FAILED CONTENT_UNKNOWN';
const done = 'SUCCEEDED';

test.each([
  ['an update', 'UPDATE', {}, { a: newer, b: done, c: done }],
  ['a forced update', 'UPDATE', { force: true }, { a: newer, b: done, c: done }],
  ['a change', 'UPDATE', { change: 'c1' }, { a: newer, b: 'FAILED NOT_SEEN_SINCE_RESTORE', c: done }],
  ['a reprovisioning', 'REPROVISION', { maxFailures: 2 }, { a: newer, b: 'FAILED NODE_BUSY', c: done }],
  ['an update by name', 'UPDATE', { isNamed: true }, { a: done, b: done, c: done }],
  ['a reprovisioning by name', 'REPROVISION', { isNamed: true }, { a: done, b: done, c: done }],
  ['a restart', 'RESTART', {}, { a: done, b: done, c: done }],
] as const)(
  '%s sends requests only to the nodes that it may change',
  async (_, operation, options, expected) => {
    const site = restoredSite();
    const { results, state } = await site.end(await site.member().start(operation, options));
    expect({ state, results }).toEqual({ state: 'FINISHED', results: expected });
    const sent = site.effects.filter((each) => each.startsWith('+')).map((each) => each.slice(1));
    expect(sent.sort()).toEqual(Object.keys(expected).filter((name) => results[name] === done));
  },
);

test('a change treats a node without a check-in like any other once the site is open', async () => {
  const site = restoredSite();
  site.isStoreRestored = false;
  const { results } = await site.end(await site.member().start('UPDATE', { change: 'c1' }));
  expect(results).toEqual({ a: newer, b: done, c: done });
});

test.each([
  [true, false, 'NOT_SEEN_SINCE_RESTORE'],
  [true, true, undefined],
  [false, false, undefined],
])(
  'reprovisioning a node that never checks in (restored: %s, named: %s) gives %s',
  async (isRestored, isNamed, reason) => {
    const site = { storeId: () => 'log', isStoreRestored: async () => isRestored };
    const rollout = { operation: 'REPROVISION', isNamed } as never;
    expect((await whyLeftAlone(site, rollout, { state: 'CONFIRMED' } as never))?.reason).toBe(reason);
  },
);

import { v7 } from 'uuid';
import { expect, test } from 'vitest';
import type { NodeRecord } from '../../model/node-record.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import type { RolloutSite } from '../rollouts/context.ts';
import { type ChangeHistory, findChange, readChanges } from './change-history.ts';
import { ContentResults, type ContentResultsOptions } from './content-results.ts';
import { RemainingNodes } from './remaining-nodes.ts';

const revision = 'bbbbbbbbbbbbbbbb';
const change = { id: 'c1', phase: 'ENDED', publication: 'NEW', revision, startedAt: 1, title: 'Edit' };

function rollout(startedAt: number, identity: string, result: 'FAILED' | 'SUCCEEDED', content = revision) {
  const counts = { FAILED: 0, SUCCEEDED: 0, UNFINISHED: 0, [result]: 1 };
  const head = { id: v7({ msecs: startedAt }), operation: 'UPDATE', state: 'FINISHED', revision: content };
  const selection = { nodes: 1, next: 1, returned: [], pages: 0, recent: [] };
  return {
    ...head,
    ...selection,
    startedAt,
    counts,
    results: [{ identity, result, reason: 'ACTIVATION_FAILED' }],
  };
}

type Rollout = ReturnType<typeof rollout>;

/** @param rollouts newest first */
async function resultWith(
  rollouts: readonly Rollout[],
  unresolved: readonly string[] = [],
  nodes: object[] = [],
) {
  const latestResults = ({ results }: Rollout) => results;
  const results = new ContentResults({
    rollouts: { latestResults },
    records: async () => nodes,
  } as unknown as ContentResultsOptions);
  const { changes } = await readChanges({
    store: { list: async () => [{ ...change, rollout: rollouts.at(-1)?.id }] },
    revisions: { history: async () => ({ publications: [{ id: revision, at: 1, prefix: 'c1' }] }) },
    rolloutSite: { store: { list: async () => rollouts } },
    remaining: new RemainingNodes({
      store: { latestResults, identities: async () => [] },
      records: async () => nodes,
    } as unknown as RolloutSite),
    results: {
      failedIn: results.failedIn.bind(results),
      failedUpdates: async () => unresolved.map((id) => ({ failure: { rollout: id } })),
    },
  } as unknown as Parameters<typeof readChanges>[0]);
  return changes[0]?.result;
}

const failure = rollout(2, 'web1', 'FAILED');

test('a change stops counting as failed once its content has succeeded on the failed node', async () => {
  expect(await resultWith([failure])).toBe('FAILED');
  expect(await resultWith([rollout(3, 'web1', 'SUCCEEDED'), failure])).toBe('SUCCEEDED');
});

test('a failure that is reported while its rollout stops still counts when the record has dropped it', async () => {
  const counts = { FAILED: 0, SUCCEEDED: 0, UNFINISHED: 0 };
  let stopping = { ...failure, state: 'STOPPING', stop: { reason: 'OPERATOR' }, counts, results: [] };
  const results = new ContentResults({
    store: new MemoryKeyedStore(),
    rollouts: {
      change: async (_id: string, edit: (it: object) => typeof stopping) => {
        stopping = edit(stopping);
      },
    },
  } as unknown as ContentResultsOptions);
  const update = {
    state: 'FAILED',
    reason: 'ACTIVATION_FAILED',
    rollout: stopping.id,
    runId: v7(),
    revision,
  };
  await results.adopt([{ identity: 'web1', state: 'CONFIRMED', update } as unknown as NodeRecord]);
  expect(await resultWith([{ ...stopping, state: 'STOPPED', counts: { ...counts, UNFINISHED: 1 } }])).toBe(
    'FAILED',
  );
});

test.each([
  ['FAILED', 'AGENT_TOO_OLD'],
  ['FAILED', 'TIMEOUT'],
  ['UNFINISHED', 'ABSENT'],
  ['UNFINISHED', ''],
])(
  'a change that has left a node %s with the reason "%s" succeeds only with that node',
  async (result, reason) => {
    const own = { ...failure, results: [{ identity: 'web1', result, reason }] } as Rollout;
    expect(await resultWith([rollout(3, 'db1', 'SUCCEEDED'), own])).toBe('INCOMPLETE');
    expect(await resultWith([rollout(3, 'web1', 'SUCCEEDED'), own])).toBe('SUCCEEDED');
  },
);

test.each([
  { reason: '', filesFrom: 3, expected: 'SUCCEEDED' },
  { reason: 'TIMEOUT', filesFrom: 3, expected: 'SUCCEEDED' },
  { reason: '', filesFrom: 1, expected: 'INCOMPLETE' },
  { reason: 'ABSENT', filesFrom: 9, expected: 'INCOMPLETE' },
])(
  'a change from 2 that left a node with "$reason" is $expected if its files are from $filesFrom',
  async ({ reason, filesFrom, expected }) => {
    const own = {
      ...failure,
      results: [{ identity: 'web1', result: 'UNFINISHED' as string, reason }],
    } as Rollout;
    const node = { identity: 'web1', revision, installation: { configurationId: v7({ msecs: filesFrom }) } };
    expect(await resultWith([rollout(3, 'db1', 'SUCCEEDED'), own], [], [node])).toBe(expected);
  },
);

test('a change stays successful if a later update of an updated node is refused', async () => {
  const refused = rollout(3, 'web1', 'FAILED');
  const later = { ...refused, results: refused.results.map((each) => ({ ...each, reason: 'NODE_BUSY' })) };
  expect(await resultWith([later, rollout(2, 'web1', 'SUCCEEDED')])).toBe('SUCCEEDED');
});

test('a later success on another node does not end a failure', async () => {
  expect(await resultWith([rollout(3, 'db1', 'SUCCEEDED'), failure])).toBe('FAILED');
});

test.each(['SERVICE_NOT_STOPPED', 'SERVICE_UNVERIFIED'])(
  '%s fails a change while the node has the finding',
  async (reason) => {
    const failed = { ...failure, results: [{ identity: 'web1', result: 'FAILED' as const, reason }] };
    const rollouts = [rollout(3, 'db1', 'SUCCEEDED'), failed];
    const node = { identity: 'web1', installation: { unstoppedServices: [{ name: 'shop', runId: 'r1' }] } };
    expect(await resultWith(rollouts, [], [node])).toBe('FAILED');
    expect(await resultWith(rollouts, [], [{ ...node, forcedBy: 'r2' }])).toBe('SUCCEEDED');
  },
);

test.each([
  ['during', 5, 'FAILED'],
  ['after', 20, 'SUCCEEDED'],
])('with a finding from a forced run %s its rollout (at %i), a change has %s', async (_, msecs, expected) => {
  const results = [{ identity: 'web1', result: 'FAILED' as const, reason: 'SERVICE_NOT_STOPPED' }];
  const rollouts = [rollout(3, 'db1', 'SUCCEEDED'), { ...failure, results }].map((each) => ({
    ...each,
    endedAt: 10,
  }));
  const runId = v7({ msecs });
  const node = {
    identity: 'web1',
    forcedBy: runId,
    installation: { unstoppedServices: [{ name: 'db', runId }] },
  };
  expect(await resultWith(rollouts, [], [node])).toBe(expected);
});

const reprovisioning = v7({ msecs: 21 });

test.each([
  [
    'leaves a finding again',
    { installation: { unstoppedServices: [{ name: 'shop', runId: reprovisioning }] } },
  ],
  ['cannot be rolled back', { state: 'FAILED', reason: 'ROLLBACK_FAILED' }],
])('a change stays failed if a forced reprovisioning %s', async (_, result) => {
  const results = [{ identity: 'web1', result: 'FAILED' as const, reason: 'SERVICE_UNVERIFIED' }];
  const rollouts = [rollout(3, 'db1', 'SUCCEEDED'), { ...failure, results }].map((each) => ({
    ...each,
    endedAt: 10,
  }));
  const node = { identity: 'web1', forcedBy: v7({ msecs: 20 }), confirmed: { runId: reprovisioning } };
  expect(await resultWith(rollouts, [], [{ ...node, ...result }])).toBe('FAILED');
  expect(await resultWith(rollouts, [], [node])).toBe('SUCCEEDED');
});

test('a failure that a node reports after its rollout has ended fails the change', async () => {
  const own = rollout(2, 'web1', 'SUCCEEDED');
  expect(await resultWith([own], [own.id])).toBe('FAILED');
});

test('an update with other secrets does not fail a change', async () => {
  const later = rollout(3, 'web1', 'FAILED', `${revision}-9f031498`);
  expect(await resultWith([later, rollout(2, 'web1', 'SUCCEEDED')], [later.id])).toBe('SUCCEEDED');
});

test('a success with other secrets ends a failure', async () => {
  expect(await resultWith([rollout(3, 'web1', 'SUCCEEDED', `${revision}-9f031498`), failure])).toBe(
    'SUCCEEDED',
  );
});

test.each(['TIMEOUT', 'CONFIRMATION_MISSED', 'NODE_BUSY', 'SECRET_MISSING'])(
  '%s does not outlast the failure in the record',
  async (reason) => {
    const own = { ...failure, results: failure.results.map((each) => ({ ...each, reason })) };
    expect([await resultWith([own], [own.id]), await resultWith([own])]).toEqual(['FAILED', 'INCOMPLETE']);
  },
);

const named = {
  id: 'c1a5e000-1',
  publication: 'NEW',
  rollout: '0199aaaa-1',
  revision,
  commit: '3f2a9c1d00-dirty',
};
const undo = { id: 'c1a5f000-2', publication: 'NEW', revision: 'aaaa', commit: named.commit, undo: {} };
const history = { changes: [undo, named] } as unknown as ChangeHistory;

test.each(['C1A5E', '0199aaaa-1', 'bbbbbbbb', `${revision}-eabf581f`, '3f2a9c1', '3f2a9c1-dirty'])(
  'finds a change by %s',
  (typed) => expect(findChange(history, typed).id).toBe(named.id),
);

test.each(['c1a5', 'c1a', 'bbbbbbbb-', 'ffff'])('finds no change by %s', (typed) => {
  expect(() => findChange(history, typed)).toThrow(expect.objectContaining({ reason: 'CHANGE_NOT_FOUND' }));
});

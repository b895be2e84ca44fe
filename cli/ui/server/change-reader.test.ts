import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  Rollout,
  RolloutEntry,
  RolloutOperation,
  RolloutResult,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { CommandError } from '../../command-error.ts';
import { listChanges, type Resolved } from '../../connection/changes.ts';
import { ChangeReader } from './change-reader.ts';

type Api = ConstructorParameters<typeof ChangeReader>[0];
type Fields = Parameters<typeof Change.fromPartial>[0];

const rolloutId = '01900000-0000-7000-8000-000000000001';
const update = { id: rolloutId, operation: RolloutOperation.UPDATE, state: RolloutState.FINISHED };

const entry = (identity: string, result: RolloutResult, reason = '') =>
  RolloutEntry.fromPartial({ node: { identity, result, reason } });

function apiOf(changes: Change[], rollouts: Rollout[] = [], entries: RolloutEntry[] = []): Api {
  const [change] = changes;
  const rollout = () => rollouts[0] && { ...rollouts[0], entries: entries.length };
  return {
    listChanges: async () => ({ changes }),
    listRollouts: async () => ({ rollouts }),
    resolveId: async () => ({ change, rollout: rollout() }) as Resolved,
    getRollout: async ({ offset }) => ({ rollout: rollout(), entries: entries.slice(offset, offset + 3) }),
  };
}

const read = (api: Api, id: string) => new ChangeReader(api).read(id, plainView);
const list = (api: Api) => new ChangeReader(api).list(plainView);

function details(fields: Partial<Change> | Fields, others: Change[] = []) {
  const change = Change.fromPartial({
    id: 'aaaabbbb-1',
    published: true,
    previousRevision: 'ab12',
    ...fields,
  });
  return read(apiOf([change, ...others]), change.id);
}

test('lists each change with its rollout or alone, and the other rollouts, newest first', async () => {
  const changes = [
    Change.create({
      id: 'newer',
      title: 'Add a role',
      author: 'ann',
      startedBy: 'ci',
      startedAt: fromNoon(-20),
    }),
    Change.create({ id: 'older', rollout: rolloutId, startedAt: fromNoon(-30) }),
  ];
  const rollouts = [
    Rollout.create({ id: 'r2', operation: RolloutOperation.RESTART, nodes: 2, startedAt: fromNoon(-10) }),
    Rollout.create({ ...update, nodes: 1, succeeded: 1, startedAt: fromNoon(-29), change: 'older' }),
  ];
  expect(await list(apiOf(changes, rollouts))).toMatchObject([
    { id: 'r2', title: 'Restart of 2 nodes' },
    { id: 'newer', title: 'Add a role', by: 'ann (applied by ci)', totals: [] },
    { id: 'older', title: 'Change older', totals: ['1 updated'] },
  ]);
});

function refusingChanges(code: status, reason: string): Api {
  const error = new CommandError('refused', { cause: new RpcError(code, 'refused', { reason }) });
  const call = () => Promise.reject(error);
  return { ...apiOf([], [Rollout.create(update)]), listChanges: () => listChanges({ call }) };
}

test('lists only the rollouts if the site does not publish its profiles', async () => {
  expect(await list(refusingChanges(status.FAILED_PRECONDITION, 'PUBLISHING_OFF'))).toMatchObject([
    { id: rolloutId },
  ]);
});

test('does not mistake an outage for a site without changes', async () => {
  await expect(list(refusingChanges(status.UNAVAILABLE, 'STORE_UNAVAILABLE'))).rejects.toThrow(CommandError);
});

test("does not give a change's title to a later rollout that continues it", async () => {
  const change = Change.create({ id: 'aaaabbbb-1', title: 'Add a role', rollout: 'earlier' });
  const api = apiOf([change], [Rollout.create({ ...update, nodes: 2, change: change.id })]);
  expect(await list(api)).toMatchObject([{ title: 'Add a role' }, { title: 'Update of 2 nodes' }]);
  expect(await read(api, rolloutId)).toMatchObject({ title: 'Update of 2 nodes', rollout: rolloutId });
});

test('shows a rollout whose change is no longer stored, and the reverse', async () => {
  const api = apiOf([], [Rollout.create({ ...update, change: 'gone' })]);
  expect(await read(api, rolloutId)).toMatchObject({ id: rolloutId, title: 'Update of 0 nodes' });
  expect((await details({ rollout: rolloutId })).notes).toEqual([
    'The results of its nodes are no longer stored.',
  ]);
});

test('lists the failures and the updated nodes, and only counts the unchanged and the left-out ones', async () => {
  const change = Change.fromPartial({
    id: 'aaaabbbb-1',
    rollout: rolloutId,
    outOfScope: 7,
    leftOut: { unchanged: 40, modified: 1, helper: 3, unreviewed: 2 },
    machines: { failed: 12, failures: [{ identity: 'new', reason: 'ACTIVATION_FAILED' }] },
  });
  const entries = [
    entry('a', RolloutResult.SUCCEEDED),
    entry('b', RolloutResult.SKIPPED, 'UNCHANGED'),
    entry('c', RolloutResult.SKIPPED, 'FROZEN'),
    entry('d', RolloutResult.FAILED),
  ];
  const rollout = Rollout.create({ ...update, nodes: 4, succeeded: 1, skipped: 2, failed: 1 });
  expect(await read(apiOf([change], [rollout], entries), change.id)).toMatchObject({
    failures: { rows: [{ identity: 'd' }, { identity: 'new', result: { tone: 'bad' } }], more: 11 },
    groups: [{ title: 'Updated nodes', names: ['a'], more: 0 }],
    skipped: { rows: [{ identity: 'c' }], more: 0 },
    leftOut: [
      '40 nodes that would not change',
      '3 nodes that the helper configures',
      '2 nodes that the review did not show',
      '1 node whose only difference is a local edit',
      '7 nodes outside its scope',
    ],
  });
});

test('shows the progress of a change that has no rollout, and awaits machines', async () => {
  const machines = { awaited: 3, configured: 1 };
  expect(await details({ result: ChangeResult.RUNNING, active: true, machines })).toMatchObject({
    result: { text: 'Running', tone: 'active' },
    totals: ['Waiting machines: 1 configured, 3 in progress'],
    waiting: 'It waits for the first configuration of 3 machines.',
    percent: 25,
  });
});

test('lists an absent node separately, until the rollout runs again and replaces its entry', async () => {
  const entries = ['a', 'b'].map((identity) => entry(identity, RolloutResult.UNFINISHED, 'ABSENT'));
  const rollout = Rollout.create({ ...update, unfinished: 2, absent: 2, catchUpUntil: fromNoon(60) });
  const reader = new ChangeReader(apiOf([], [rollout], entries));
  expect(await reader.read(rolloutId, plainView)).toMatchObject({
    result: { text: 'Incomplete' },
    next: 'cancel',
    groups: [{ title: 'Absent nodes', names: ['a', 'b'] }],
    failures: { rows: [], more: 0 },
  });

  entries.push(entry('a', RolloutResult.SUCCEEDED));
  Object.assign(rollout, { state: RolloutState.RUNNING, succeeded: 1, unfinished: 1, absent: 1 });
  expect(await reader.read(rolloutId, plainView)).toMatchObject({
    next: 'stop',
    groups: [
      { title: 'Absent nodes', names: ['b'] },
      { title: 'Updated nodes', names: ['a'] },
    ],
  });
});

test.each([
  ['', 'resume'],
  ['cccc', 'none'],
])('offers to resume a stopped change only if it was not undone (%j)', async (undoneBy, next) => {
  const change = Change.create({ id: 'aaaabbbb-1', rollout: rolloutId, undoneBy });
  const rollout = Rollout.create({ ...update, state: RolloutState.STOPPED, nodes: 1, untouched: 1 });
  expect(await read(apiOf([change], [rollout]), change.id)).toMatchObject({ next });
});

test.each<[string, Partial<Change>, boolean]>([
  ['has succeeded', { result: ChangeResult.SUCCEEDED }, true],
  ['has failed', { result: ChangeResult.FAILED, undoRevision: 'ab12' }, true],
  ['has failed, but no earlier revision helps', { result: ChangeResult.FAILED }, false],
  ['was undone', { undoneBy: 'cccc' }, false],
  ['is an undo', { undoes: 'cccc' }, false],
  ['was the first', { previousRevision: '' }, false],
  ['published nothing', { published: false }, false],
])('offers the undo only if it can help: the change %s', async (_, fields, isOffered) => {
  expect((await details(fields)).undoCommand).toBe(isOffered ? 'slipway apply --undo aaaabbbb' : '');
});

test('says if the undo goes back to failed content', async () => {
  expect((await details({ undoRevision: 'ab12', undoFailedOn: 'web-2' })).notes).toEqual([
    'New machines still receive the failed profile.',
    'The undo goes back to content that has failed on web-2.',
  ]);
});

test('names the changes that an undo withdraws, and the nodes that it freezes and unfreezes', async () => {
  const others = [
    Change.create({ id: 'later', title: 'Freeze db', undoneBy: 'aaaabbbb-1' }),
    Change.create({ id: 'bad', title: 'Break web', undoneBy: 'aaaabbbb-1' }),
    Change.create({ id: 'earlier', title: 'Add web' }),
  ];
  const freezes = { frozen: { first: ['web'], count: 1 }, unfrozen: { first: ['db'], count: 21 } };
  expect(
    await details({ undoes: 'bad', automatic: true, startedBy: 'eve', ...freezes }, others),
  ).toMatchObject({
    by: 'the provisioner, for eve',
    withdrawn: [{ title: 'Freeze db' }, { title: 'Break web' }],
    groups: [
      { title: 'Frozen nodes', names: ['web'], more: 0 },
      { title: 'Unfrozen nodes', names: ['db'], more: 20 },
    ],
  });
  expect((await details({ undoes: 'ccccdddd-2' })).withdrawn).toEqual([
    { id: 'ccccdddd-2', title: 'Change ccccdddd' },
  ]);
});

test('says why an automatic undo was declined', async () => {
  expect((await details({ undoDeclined: 'the site was paused' })).notes).toEqual([
    'It was not undone automatically: the site was paused.',
  ]);
});

test('counts the files and paths that the provisioner has not listed', async () => {
  const { paths, edits } = await details({
    files: ['a.yaml'],
    fileCount: 1,
    paths: ['/a'],
    pathCount: 1_201,
  });
  expect(paths).toBe('/a and 1,200 more');
  expect(edits.map(({ lines }) => lines.map(({ text }) => text))).toEqual([
    ['/a', 'and 1,200 more'],
    ['a.yaml'],
  ]);
});

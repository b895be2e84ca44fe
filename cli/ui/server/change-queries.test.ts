import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { ListRolloutsResponse, Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { fromNoon, plainView } from '../../../test/support/views.js';
import { CommandError } from '../../command-error.js';
import { readChange, readRolloutList } from './change-queries.js';
import { RolloutReader } from './rollout-reader.js';

const listRollouts = async () =>
  ListRolloutsResponse.create({
    rollouts: [
      { id: 'restart', startedAt: fromNoon(-10) },
      { id: 'update', startedAt: fromNoon(-29), change: 'older' },
    ],
  });

const failing = (code: status, reason: string) => () =>
  Promise.reject(new CommandError('refused', { cause: new RpcError(code, 'refused', { reason }) }));

function details(fields: Partial<Change>) {
  const change = Change.create({ id: 'aaaabbbb-1', published: true, previousRevision: 'ab12', ...fields });
  return readChange({ getChange: async () => ({ change }) }, change.id, plainView);
}

test('lists each change with its rollout or alone, newest first', async () => {
  const changes = [
    Change.create({ id: 'newer', startedAt: fromNoon(-20) }),
    Change.create({ id: 'older', startedAt: fromNoon(-30) }),
  ];
  const items = await readRolloutList({ listRollouts, listChanges: async () => ({ changes }) }, plainView);
  expect(items.map(({ rollout, change }) => [rollout?.id, change?.id])).toEqual([
    ['restart', undefined],
    [undefined, 'newer'],
    ['update', 'older'],
  ]);
});

test.each([
  [status.UNIMPLEMENTED, ''],
  [status.FAILED_PRECONDITION, 'PUBLISHING_OFF'],
])('lists only the rollouts if the site has no changes (%i %s)', async (code, reason) => {
  const items = await readRolloutList({ listRollouts, listChanges: failing(code, reason) }, plainView);
  expect(items.map(({ change }) => change)).toEqual([null, null]);
});

test('does not mistake an outage for a site without changes', async () => {
  const listChanges = failing(status.UNAVAILABLE, 'STORE_UNAVAILABLE');
  await expect(readRolloutList({ listRollouts, listChanges }, plainView)).rejects.toThrow(CommandError);
});

test('shows a rollout whose change is no longer stored', async () => {
  const reader = new RolloutReader({
    getRollout: async () => ({ rollout: Rollout.create({ id: 'r1', change: 'gone' }), entries: [] }),
    getChange: failing(status.NOT_FOUND, 'CHANGE_NOT_FOUND'),
  });
  expect(await reader.read('r1', plainView)).toMatchObject({ id: 'r1', change: null });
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
    'The undo goes back to content that has failed on web-2.',
  ]);
});

test('names an automatic undo, and says why one was declined', async () => {
  expect(await details({ undoes: 'ccccdddd-2', automatic: true, startedBy: 'eve' })).toMatchObject({
    by: 'the provisioner, for eve',
    title: 'Change aaaabbbb: automatic undo of ccccdddd',
    links: [{ page: 'change', query: { id: 'ccccdddd-2' } }],
  });
  expect((await details({ undoDeclined: 'the site was paused' })).notes).toEqual([
    'It was not undone automatically: the site was paused.',
  ]);
});

test('counts the files and paths that the provisioner has not listed', async () => {
  const { edits, facts } = await details({
    files: ['a.yaml'],
    fileCount: 1,
    paths: ['/a'],
    pathCount: 1_201,
  });
  expect(edits).toEqual(['Files: a.yaml', 'On nodes: /a and 1,200 more']);
  expect(facts.find(({ name }) => name === 'on nodes')?.lines.map(({ text }) => text)).toEqual([
    '/a',
    'and 1,200 more',
  ]);
});

import { expect, test } from 'vitest';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { fromNoon, hostileTitle, plainView } from '../../../test/support/views.ts';
import { historyLines } from './history-lines.ts';

const applied = { revision: '0123456789abcdef', startedBy: 'ann', startedAt: fromNoon(-60) };
const narrow = { ...plainView, columns: 80 };

const changes = [
  { id: 'cccccccc-3', title: 'x'.repeat(40), result: ChangeResult.NO_UPDATES },
  {
    id: 'bbbbbbbb-2',
    title: 'Greet visitors by name on all of the web servers',
    author: 'commit author',
    startedBy: 'ci',
    result: ChangeResult.FAILED,
    undoneBy: 'cccccccc-3',
    commit: `${'cd'.repeat(20)}-dirty`,
    rollout: '01900000-0000-7000-8000-000000000001',
  },
  { id: 'aaaaaaaa-1', result: ChangeResult.SUCCEEDED, startedAt: fromNoon(-86_400) },
].map((each) => Change.create({ ...applied, ...each }));

test('shows all of each title and author within 80 columns', () => {
  expect(`\n${historyLines(changes, narrow).join('\n')}`).toMatchInlineSnapshot(`
    "
    ID        TITLE                 AUTHOR                 AGE    RESULT
    cccccccc  xxxxxxxxxxxxxxxxxxxx  ann                    1 min  no updates
              xxxxxxxxxxxxxxxxxxxx
    bbbbbbbb  Greet visitors by     commit author          1 min  failed      undone
              name on all of the    (applied by ci)
              web servers
    aaaaaaaa  Change aaaaaaaa       ann                    1 d    succeeded"
  `);
});

test('adds the revision, the commit and the rollout with --verbose', () => {
  expect(historyLines(changes, plainView, true)[2]).toMatch(
    /\n +revision 01234567, commit cdcdcdcd-dirty, rollout 01900000-0000-7000-8000-000000000001$/,
  );
});

test('escapes the title and the author', () => {
  const { typed, shown } = hostileTitle;
  const [, row] = historyLines(
    [Change.create({ id: 'c', title: typed, author: typed, startedBy: 'ci' })],
    plainView,
  );
  expect(row).toBe(`c   ${shown}  ${shown} (applied by ci)`);
});

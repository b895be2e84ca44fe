import { expect, test } from 'vitest';
import { ChangeResult, Revision } from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { fromNoon, plainView } from '../../../test/support/views.js';
import { historyLines } from './history-lines.js';

const published = { id: '0123456789abcdef', publishedBy: 'ann', publishedAt: fromNoon(-60) };

test('shows the change, its result and its undo within 80 columns', () => {
  const revisions = [
    { ...published, change: 'cccccccc-3', result: ChangeResult.NO_UPDATES, commit: 'ab'.repeat(20) },
    {
      ...published,
      change: 'bbbbbbbb-2',
      result: ChangeResult.FAILED,
      undoneBy: 'cccccccc-3',
      publishedBy: 'deploy-pipeline',
      commit: `${'cd'.repeat(20)}-dirty`,
    },
    { ...published, change: 'aaaaaaaa-1', result: ChangeResult.SUCCEEDED, publishedAt: fromNoon(-86_400) },
  ].map((each) => Revision.create(each));
  expect(historyLines(revisions, { ...plainView, columns: 80 })).toEqual([
    'REVISION  CHANGE    PUBLISHED    BY          COMMIT          RESULT      STATE',
    '01234567  cccccccc  01-01 11:59  ann         abababab        no updates  current',
    '01234567  bbbbbbbb  01-01 11:59  deploy-pi…  cdcdcdcd-dirty  failed      undone',
    '01234567  aaaaaaaa  2029-12-31   ann                         succeeded',
  ]);
});

test('omits what an older provisioner does not send, and escapes names', () => {
  expect(historyLines([Revision.create({ ...published, publishedBy: 'a\u001b' })], plainView)).toEqual([
    'REVISION  PUBLISHED    BY       STATE',
    '01234567  01-01 11:59  a\\u{1b}  current',
  ]);
});

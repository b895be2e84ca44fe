import { expect, test, vi } from 'vitest';
import { findRevision } from './revisions.ts';

test.each(['6dec1abe', '6dec1abe69b46091', '6dec1abe69b46091-9f031498', '6dec1abe-9f031498'])(
  'finds the revision %s',
  async (typed) => {
    const revisions = [{ id: '190bf71c19d19314' }, { id: '6dec1abe69b46091' }];
    const call = vi.fn().mockResolvedValue({ revisions });
    expect(await findRevision({ call }, typed)).toBe(revisions[1]);
  },
);

test("finds a change's own publication of a revision by the change's ID", async () => {
  const revisions = [
    { id: '6dec1abe', change: 'later' },
    { id: '6dec1abe', change: 'c0ffee00-1' },
  ];
  const change = { id: 'c0ffee00-1', revision: '6dec1abe', rollout: '' };
  const call = vi.fn().mockResolvedValue({ revisions, rollouts: [], change });
  expect(await findRevision({ call }, 'c0ffee00')).toBe(revisions[1]);
});

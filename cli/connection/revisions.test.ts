import { expect, test, vi } from 'vitest';
import { findRevision } from './revisions.js';

test.each(['6dec1abe', '6dec1abe69b46091', '6dec1abe69b46091-9f031498', '6dec1abe-9f031498'])(
  'finds the revision %s',
  async (typed) => {
    const revisions = [{ id: '190bf71c19d19314' }, { id: '6dec1abe69b46091' }];
    const call = vi.fn().mockResolvedValue({ revisions });
    expect(await findRevision({ call }, typed)).toBe(revisions[1]);
  },
);

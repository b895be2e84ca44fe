import { expect, test } from 'vitest';
import { nodeRecord } from '../../../test/support/node-records.js';
import { Candidate } from './candidate.js';

test('ends a page early if its failing nodes are slow to compare, and continues with the next node', async () => {
  let elapsedMs = 0;
  const names = ['a', 'b', 'c', 'd', 'e'];
  const planner = {
    page: async ({ after }: { after: string }) => ({
      nodes: names
        .filter((name) => name > after)
        .map((identity) => ({ identity, result: 'FAILED', reason: 'SECRET_MISSING' })),
      isLast: true,
    }),
    async verdict() {
      elapsedMs += 6_000;
      return { result: 'FAILED', reason: 'PROFILE_FAILED' };
    },
  };
  const site = {
    planner: { verdict: async () => ({ result: 'UNCHANGED' }) },
    profiles: {},
    plannerFor: () => planner,
    rolloutSite: {
      clock: { monotonic: () => elapsedMs },
      records: async (identities: string[]) => identities.map((each) => nodeRecord(each)),
    },
  };
  const candidate = new Candidate('id', {} as never, {} as never, site as never);
  const pageAfter = async (after: string) => {
    const request = { after, limit: 100, timeoutMs: 300_000 };
    const { nodes, broken, isLast } = await candidate.page(request, new AbortController().signal);
    return [...[nodes, broken].map((list) => list.map(({ identity }) => identity).join('')), isLast];
  };
  expect(await pageAfter('')).toEqual(['ab', 'ab', false]);
  expect(await pageAfter('b')).toEqual(['cd', 'cd', false]);
  expect(await pageAfter('d')).toEqual(['e', 'e', true]);
});

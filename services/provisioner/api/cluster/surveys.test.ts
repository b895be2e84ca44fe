import { expect, test, vi } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import type { Membership } from '../../cluster/membership.ts';
import { parseQuery, peerSurveyor } from './surveys.ts';

const [self, other] = ['a', 'b'].map((name) => ({ name, instance: name, state: 'ACTIVE' }));
const membership = { self, view: { members: [self, other] } } as unknown as Membership;

test.each([
  ['web-[12]', { hasSets: true }],
  ['web-*', {}],
])('marks the query for %s only if it has a set', async (match, mark) => {
  const survey = vi.fn().mockResolvedValue('{"records":[]}');
  await peerSurveyor(membership, { survey }, new FakeClock())({ selection: { match } }, 2_000);
  expect(parseQuery(survey.mock.lastCall?.[1])).toEqual({ selection: { match }, ...mark });
});

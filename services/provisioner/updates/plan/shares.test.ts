import { expect, test, vi } from 'vitest';
import { assessedSite, setOf } from '../../../../test/support/harnesses/assessment-harness.ts';
import { oneProfile } from '../../../../test/support/profiles.ts';
import { Planner } from './planner.ts';
import type { PlanPeers, Share } from './shares.ts';

const setWith = (content: string) =>
  setOf({ 'profiles.yaml': oneProfile(`files: [{ path: f, content: ${content} }]`) });

/** Another member owns b, d and e, and `distort` changes its answers. */
async function cluster(distort: (share: Share) => Share | undefined = (share) => share) {
  const site = await assessedSite(await setWith('old'));
  for (const name of 'abcde') await site.deliver(name);
  site.profiles.current = await setWith('new');
  const owner = new Planner(site.options);
  const peers: PlanPeers = {
    ownerOf: (identity) => ('bde'.includes(identity) ? 'other' : undefined),
    plan: async (_, request, signal) =>
      distort(JSON.parse(JSON.stringify(await owner.ownShare(request, signal)))),
  };
  const planner = new Planner({ ...site.options, peers });
  const verdict = vi.spyOn(planner.evaluator, 'verdict');
  const plannedHere = () =>
    verdict.mock.calls
      .map(([{ identity }]) => identity)
      .sort()
      .join('');
  return { site, planner, plannedHere };
}

test('gives the same page as a single provisioner, and evaluates only its own nodes', async () => {
  const { site, planner, plannedHere } = await cluster();
  expect(await site.page({}, planner)).toEqual(await site.page());
  expect(plannedHere()).toBe('ac');
});

test.each<[string, (share: Share) => Share | undefined]>([
  ['does not answer', () => undefined],
  ['no longer has the nodes', (share) => ({ ...share, nodes: [] })],
  ['has another revision', (share) => ({ ...share, revision: 'other' })],
])('plans all nodes itself if their owner %s', async (_, distort) => {
  const { site, planner, plannedHere } = await cluster(distort);
  expect(await site.page({}, planner)).toEqual(await site.page());
  expect(plannedHere()).toBe('abcde');
});

test('ends the page where a share ends, and gives the first page the total', async () => {
  const { site, planner } = await cluster((share) => ({ ...share, nodes: share.nodes.slice(0, 1) }));
  const pageAfter = async (after: string) => {
    const { nodes, isLast, total } = await site.page({ after }, planner);
    return [nodes.map(({ identity }) => identity).join(''), isLast, total];
  };
  expect(await pageAfter('')).toEqual(['abc', false, 5]);
  expect(await pageAfter('c')).toEqual(['d', false, undefined]);
  expect(await pageAfter('d')).toEqual(['e', true, undefined]);
});

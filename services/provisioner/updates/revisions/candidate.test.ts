import { expect, test } from 'vitest';
import { assessedSite, setOf } from '../../../../test/support/harnesses/assessment-harness.ts';
import { oneProfile } from '../../../../test/support/profiles.ts';
import type { ProfileHelper } from '../../content/profiles/profile-helper.ts';
import { BasisSource } from '../plan/basis.ts';
import { Planner } from '../plan/planner.ts';
import { Candidate, type CandidateSite } from './candidate.ts';

const setWith = (content: string) =>
  setOf({ 'profiles.yaml': oneProfile('secrets: [key]', `files: [{ path: f, content: "${content}" }]`) });

test('ends a page early if its failing nodes are slow to compare, and continues with the next node', async () => {
  const site = await assessedSite(await setWith('text'));
  for (const name of 'abcde') await site.deliver(name);
  let elapsedMs = 0;
  const clock = { now: () => 0, monotonic: () => elapsedMs, setTimer: () => ({ cancel() {} }) };
  const plannerFor: CandidateSite['plannerFor'] = (set, candidate) => {
    // Only the comparison masks the secrets.
    if (set.secrets.size === 0) elapsedMs += 1_200;
    const helper = (site.options.helper as ProfileHelper).withSet(set);
    return new Planner({ ...site.options, helper, candidate, clock });
  };
  const candidateSite = { planner: new Planner(site.options), profiles: site.profiles, plannerFor };
  const set = await setWith('{{ secrets.key }}{{ facts.none }}');
  const { planner } = new Candidate('id', {} as never, set, candidateSite as never);
  const pageAfter = async (after: string) => {
    const { nodes, isLast } = await site.page({ after }, planner);
    const broken = nodes.filter(({ brokenBy }) => brokenBy === 'PROFILE_FAILED');
    return [...[nodes, broken].map((list) => list.map(({ identity }) => identity).join('')), isLast];
  };
  expect(await pageAfter('')).toEqual(['ab', 'ab', false]);
  expect(await pageAfter('b')).toEqual(['cd', 'cd', false]);
  expect(await pageAfter('d')).toEqual(['e', 'e', true]);
});

test.each([
  ['names a freeze that no assessment shows yet', false, true],
  ['does not name a freeze that has already ended', true, false],
])('%s', async (_, wasFrozen, isFrozen) => {
  const open = await setOf({ 'profiles.yaml': oneProfile('files: [{ path: f, content: text }]') });
  const frozen = await setOf({
    'profiles.yaml': 'profiles: [{ name: hold, match: { identity: a }, defer: held }]',
  });
  const site = await assessedSite(open);
  await site.deliver('a');
  site.profiles.current = wasFrozen ? frozen : open;
  await site.settle();
  site.profiles.current = isFrozen ? frozen : open;

  const plannerFor: CandidateSite['plannerFor'] = (current, candidate) => {
    const profiles = {
      ...site.profiles,
      current,
      status: { ...site.profiles.status, revision: current.revision },
    };
    const basis = new BasisSource({ ...site.basisOptions, profiles });
    return new Planner({ ...site.options, profiles, basis, helper: site.helper.withSet(current), candidate });
  };
  const { planner } = new Candidate('id', {} as never, open, { ...site, plannerFor } as never);
  const { nodes } = await site.page({ reuseAssessments: true, change: 'BRIEF' }, planner);
  expect(nodes.map(({ unfrozen = false }) => unfrozen)).toEqual([isFrozen]);
});

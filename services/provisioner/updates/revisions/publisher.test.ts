import { expect, onTestFinished, test, vi } from 'vitest';
import { ConfigError } from '../../../../shared/config-error.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import { oneProfile } from '../../../../test/support/profiles.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { ProfileSource } from '../../content/profiles/profile-source.ts';
import { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { profilesChanged } from '../rollouts/rollout.ts';
import { PublishedOrigin } from './published-origin.ts';
import { type Proposal, Publisher, type PublishRequest } from './publisher.ts';
import { RevisionStore } from './revision-store.ts';

const { signal } = new AbortController();

/** Opens a publisher with the real store and profile source, for a site without nodes. */
async function open() {
  const keyed = new MemoryKeyedStore();
  const state = { logId: 'log', isRestored: false };
  const parts = {
    store: new RevisionStore(keyed),
    secrets: new SecretStore(keyed, new Secret('k'.repeat(32)), () => state.logId),
    features: { jwt: true, ed25519: true, upgrades: false, nodeCa: true, sshCa: true },
    secretsDirectory: temporaryDirectory(),
    memberName: 'm1',
    peers: {
      describeObstacles: vi.fn(async (): Promise<string[]> => []),
      differingMembers: vi.fn(async (): Promise<string[]> => []),
    },
    offer: vi.fn(async (): Promise<string[]> => []),
    rollouts: { stop: vi.fn() },
    logId: () => state.logId,
    events: new RecordingSink(),
    clock: new FakeClock(),
    log: { ...silentLogger(), warn: vi.fn() },
  };
  const profiles = await ProfileSource.from(new PublishedOrigin(parts), { ...parts, log: silentLogger() });
  const publisher = new Publisher({
    ...parts,
    profiles,
    requireNewerCommit: false,
    planner: {} as never,
    plannerFor: () => ({}) as never,
    rolloutSite: {
      store: { list: async () => [] },
      isStoreRestored: async () => state.isRestored,
      clock: parts.clock,
    } as never,
  });
  onTestFinished(() => {
    publisher.close();
    profiles.close();
  });
  return {
    ...parts,
    keyed,
    state,
    profiles,
    publisher,
    propose(...settings: string[]) {
      const files = [{ path: 'p.yaml', content: Buffer.from(oneProfile(...settings)) }];
      return publisher.propose({ profilesFile: 'p.yaml', files }, signal);
    },
    publish: ({ id, base }: Proposal, request: Partial<PublishRequest> = {}) =>
      publisher.publish({ id, base, commit: '', isUndo: false, stopRollouts: [], ...request }, 'eve', signal),
    publications: async () => (await parts.store.history()).publications,
  };
}

test('offers a proposal to the other members, and stores nothing', async () => {
  const site = await open();
  const proposal = await site.propose('refuse: a');
  expect(proposal).toMatchObject({ currentId: '', base: '', needsPublishing: true });
  expect(site.offer).toHaveBeenCalledWith(site.publisher.candidate(proposal.id).bundle, signal);
  expect(await site.publications()).toEqual([]);
});

test('refuses files that another member cannot load', async () => {
  const site = await open();
  const proposal = await site.propose('refuse: a');
  site.offer.mockResolvedValue(['old']);
  await expect(site.propose('refuse: a')).rejects.toMatchObject({ reason: 'MEMBERS_DIFFER' });
  await expect(site.publish(proposal)).rejects.toMatchObject({ reason: 'CANDIDATE_UNKNOWN' });
  expect(await site.publications()).toEqual([]);
});

test('rejects invalid profiles, but only warns about a missing secret', async () => {
  const site = await open();
  await expect(site.propose('unknown: 1')).rejects.toThrow(ConfigError);
  const { warnings } = await site.propose(
    'secrets: [key]',
    'files: [{ path: f, content: "{{ secrets.key }}" }]',
  );
  expect(warnings).toContainEqual(expect.stringContaining('key is missing on member m1'));
});

test('stores, announces and loads a revision, and returns the members that lag', async () => {
  const site = await open();
  const first = await site.propose('refuse: a');
  await site.publish(first);
  const second = await site.propose('refuse: b');
  site.peers.differingMembers.mockResolvedValue(['m2']);
  expect(await site.publish(second, { commit: 'abc', isUndo: true, stopRollouts: ['r1'] })).toEqual(['m2']);
  expect(await site.publications()).toMatchObject([
    { id: second.id, by: 'eve', commit: 'abc', isUndo: true },
    { id: first.id },
  ]);
  expect(site.events.of('PROFILES_PUBLISHED')).toMatchObject([
    { revision: first.id, previousRevision: '' },
    { revision: second.id, previousRevision: first.id, by: 'eve', commit: 'abc' },
  ]);
  expect(site.profiles.current.revision).toBe(second.id);
  expect(site.rollouts.stop.mock.calls).toEqual([['r1', 'eve', profilesChanged]]);
});

test('refuses a proposal if another revision was published during its review', async () => {
  const site = await open();
  const reviewed = await site.propose('refuse: a');
  await site.publish(await site.propose('refuse: b'));
  await expect(site.publish(reviewed)).rejects.toMatchObject({ reason: 'REVISION_CHANGED' });
  expect(await site.publications()).toHaveLength(1);
});

test('records another commit for the current revision, which outdates a review in progress', async () => {
  const site = await open();
  await site.publish(await site.propose('refuse: a'), { commit: 'aaaaaaa' });
  const late = await site.propose('refuse: b');
  const same = await site.propose('refuse: a');
  const outdated = { reason: 'REVISION_CHANGED' };
  await expect(site.publisher.recordCommit({ ...late, commit: 'bbbbbbb' })).rejects.toMatchObject(outdated);
  await site.publisher.recordCommit({ ...same, commit: 'ccccccc' });
  await expect(site.publish(late)).rejects.toMatchObject(outdated);
  await expect(site.publisher.recordCommit({ ...same, commit: 'ddddddd' })).rejects.toMatchObject(outdated);
  expect(await site.publications()).toMatchObject([{ id: same.id, commit: 'ccccccc' }]);
  expect(site.events.of('PROFILES_PUBLISHED')).toHaveLength(1);
});

test('leaves no trace of the loser of two concurrent publications', async () => {
  const site = await open();
  const proposals = [await site.propose('refuse: a'), await site.propose('refuse: b')];
  const results = await Promise.allSettled(
    proposals.map((each) => site.publish(each, { stopRollouts: [each.id] })),
  );
  expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { reason: 'REVISION_CHANGED' } },
  ]);
  const winner = site.profiles.current.revision;
  expect(site.events.of('PROFILES_PUBLISHED')).toMatchObject([{ revision: winner }]);
  expect(site.rollouts.stop.mock.calls).toEqual([[winner, 'eve', profilesChanged]]);
  expect(await site.keyed.count('revision-chunks')).toBe(1);
});

test('neither proposes nor publishes while the members differ', async () => {
  const site = await open();
  const proposal = await site.propose('refuse: a');
  site.peers.describeObstacles.mockResolvedValue(['m2 does not publish']);
  await expect(site.propose('refuse: b')).rejects.toMatchObject({ reason: 'MEMBERS_DIFFER' });
  await expect(site.publish(proposal)).rejects.toMatchObject({ reason: 'MEMBERS_DIFFER' });
  expect(await site.publications()).toEqual([]);
});

test('confirms the current revision after a restore, without adding to the history', async () => {
  const site = await open();
  await site.publish(await site.propose('refuse: a'));
  site.state.logId = 'restored';
  const again = await site.propose('refuse: a');
  expect(again).toMatchObject({ currentId: again.id, needsPublishing: true });
  await site.publish(again);
  expect(await site.propose('refuse: a')).toMatchObject({ needsPublishing: false });
  expect(await site.publications()).toHaveLength(1);
});

test('warns about old secrets until the restored site is opened, whatever is published meanwhile', async () => {
  const site = await open();
  await site.secrets.set({ name: 'pw' }, new Secret('value'), { by: 'ann', at: 0 });
  const warns = async (setting: string) => {
    const proposal = await site.propose(setting);
    await site.publish(proposal);
    return proposal.warnings.some((each) => each.includes('restored'));
  };
  expect(await warns('refuse: a')).toBe(false);
  Object.assign(site.state, { logId: 'restored', isRestored: true });
  expect([await warns('refuse: b'), await warns('refuse: c')]).toEqual([true, true]);
  site.state.isRestored = false;
  expect(await warns('refuse: d')).toBe(false);
});

test('publishes even if a rollout cannot be stopped', async () => {
  const site = await open();
  const proposal = await site.propose('refuse: a');
  site.rollouts.stop.mockRejectedValue(new Error('the store is down'));
  await site.publish(proposal, { stopRollouts: ['r1'] });
  expect(site.profiles.current.revision).toBe(proposal.id);
  expect(site.log.warn).toHaveBeenCalledWith(
    expect.objectContaining({ event: 'revisions_not_pruned' }),
    expect.any(String),
  );
});

test('keeps a candidate for 15 minutes after its last use', async () => {
  const site = await open();
  const proposal = await site.propose('refuse: a');
  for (let use = 0; use < 2; use++) {
    await site.clock.advance(14 * 60_000);
    expect(site.publisher.candidate(proposal.id).id).toBe(proposal.id);
  }
  await site.clock.advance(16 * 60_000);
  await expect(site.publish(proposal)).rejects.toMatchObject({ reason: 'CANDIDATE_UNKNOWN' });
});

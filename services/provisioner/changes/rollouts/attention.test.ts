import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.js';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.js';
import type { RecordedUpdate } from '../../model/node-record.js';
import { RolloutAttention } from './attention.js';
import type { RolloutRequest } from './rollouts.js';

/** Runs an update that fails on b. Another member then evaluates it. */
async function failedUpdate(over: Partial<RolloutRequest> = {}, reason = 'ACTIVATION_FAILED') {
  const site = new RolloutSite();
  const assess = (condition: 'CURRENT' | 'OUTDATED') => {
    for (const name of 'abcde') site.change(name, { profile: 'web', assessment: { condition, message: '' } });
  };
  assess('OUTDATED');
  site.fingerprint = 'profile.bad..';
  site.ends.b = { state: 'FAILED', reason };
  const { start } = site.member();
  const id = await start('UPDATE', { batchSize: 1, fingerprints: Array(5).fill(site.fingerprint), ...over });
  await site.end(id);
  const { attention } = site.member();
  const read = async () => (await attention.list()).find((each) => each.id === id);
  return {
    site,
    start,
    assess,
    isStopped: async () => (await read())?.needsFollowUp,
    isServed: async () => (await read())?.servesFailedProfile,
  };
}

describe('a failed profile', () => {
  it.each([1, 9])(
    "is reported until the node's content changes, with a limit of %i failures",
    async (maxFailures) => {
      const { site, isServed } = await failedUpdate({ maxFailures });
      expect(await isServed()).toBe(true);
      site.revision = 'with a new row';
      expect(await isServed()).toBe(true);
      site.fingerprint = 'profile.good..';
      expect(await isServed()).toBe(false);
    },
  );

  it('is reported until a revert if the rollout had no plan', async () => {
    const { site, assess, isServed } = await failedUpdate({ fingerprints: [] });
    site.revision = 'with a new row';
    expect(await isServed()).toBe(true);
    assess('CURRENT');
    expect(await isServed()).toBe(false);
  });

  it('is reported if the node fails after a stop', async () => {
    const site = new RolloutSite();
    const { start, rollouts, attention } = site.member();
    const id = await start('UPDATE');
    await site.clock.advance(100);
    await rollouts.stop(id, 'bob');
    await site.end(id);
    expect(await attention.list()).toMatchObject([{ servesFailedProfile: false }]);
    site.change('a', {
      profile: 'web',
      update: {
        runId: newRunId(),
        state: 'FAILED',
        reason: 'ACTIVATION_FAILED',
        rollout: id,
      } as RecordedUpdate,
    });
    expect(await attention.list()).toMatchObject([{ servesFailedProfile: true }]);
  });

  it('outlasts a cancelled update, but not a successful one', async () => {
    const { site, isServed } = await failedUpdate();
    site.change('b', {
      update: { runId: newRunId(), state: 'FAILED', reason: 'CANCELLED', rollout: 'later' } as RecordedUpdate,
    });
    expect(await isServed()).toBe(true);
    site.change('b', { lastDelivered: newRunId() });
    expect(await isServed()).toBe(false);
  });

  it.each(['UNREACHABLE', 'PROFILE_LOST', 'SITE_UNAVAILABLE'])('does not follow from %s', async (reason) => {
    expect(await (await failedUpdate({}, reason)).isServed()).toBe(false);
  });
});

describe('a stopped rollout needs attention', () => {
  it('until its remaining nodes are current', async () => {
    const { assess, isStopped } = await failedUpdate();
    expect(await isStopped()).toBe(true);
    assess('CURRENT');
    expect(await isStopped()).toBe(false);
  });

  it('until a later one of its kind is large enough', async () => {
    const { start, isStopped } = await failedUpdate();
    await start('RESTART');
    await start('UPDATE', { identities: ['c'] });
    expect(await isStopped()).toBe(true);
    await start('UPDATE');
    expect(await isStopped()).toBe(false);
  });

  it('until any later one, once an edit has changed what its nodes would receive', async () => {
    const { site, start, isStopped } = await failedUpdate();
    site.revision = 'fixed';
    site.fingerprint = 'profile.good..';
    expect(await isStopped()).toBe(true);
    await start('UPDATE', { identities: ['c'] });
    expect(await isStopped()).toBe(false);
  });

  it('for at most seven days', async () => {
    const { site, isStopped } = await failedUpdate();
    const later = site.clock.now() + 7 * 86_400_000;
    site.clock.now = () => later;
    expect(await isStopped()).toBe(false);
  });
});

describe('the undo of a failed update', () => {
  it('is offered if a node has the revision only because its new agent has fallen back', async () => {
    const site = new RolloutSite();
    site.ends.b = { state: 'FAILED', reason: 'ACTIVATION_FAILED' };
    const { start, context } = site.member();
    await site.end(await start('UPDATE', { revision: site.revision }));
    const attention = new RolloutAttention({ ...context, undoCandidates: () => ['r0'] });
    expect(await attention.list()).toMatchObject([{ undoRevision: 'r0' }]);
    site.change('b', { revision: site.revision, version: '1.0.0' });
    expect(await attention.list()).toMatchObject([{ undoRevision: undefined }]);
    site.change('b', { agentFallback: { runId: newRunId(), since: 0, message: '', version: '1.0.0' } });
    expect(await attention.list()).toMatchObject([{ undoRevision: 'r0' }]);
  });
});

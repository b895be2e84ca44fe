import { v7 } from 'uuid';
import { describe, expect, it } from 'vitest';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import type { ContentFailure } from '../../model/content-failure.ts';
import { RolloutAttention, type RolloutUndo } from './attention.ts';
import type { RolloutRequest } from './rollouts.ts';
import { withAbsent } from './transitions.ts';

/** Runs an update that fails on b. Another member then evaluates it. */
async function failedUpdate(over: Partial<RolloutRequest> = {}) {
  const site = new RolloutSite();
  const assess = (condition: 'CURRENT' | 'OUTDATED') => {
    for (const name of 'abcde') site.change(name, { profile: 'web', assessment: { condition, message: '' } });
  };
  assess('OUTDATED');
  site.fingerprint = 'profile.bad..';
  site.ends.b = { state: 'FAILED', reason: 'ACTIVATION_FAILED' };
  const { start } = site.member();
  const id = await start('UPDATE', { batchSize: 1, fingerprints: Array(5).fill(site.fingerprint), ...over });
  await site.end(id);
  const state: { servedBy?: string | undefined; undo?: RolloutUndo } = {};
  const failure = { rollout: id } as ContentFailure;
  const attention = new RolloutAttention({
    ...site.member().context,
    results: { failedUpdates: async () => [{ failure, servedBy: state.servedBy }] },
    undoOf: async () => state.undo,
  });
  const read = async () => (await attention.list()).find((each) => each.id === id);
  /** Adds later rollouts that fill the history, and prunes it. */
  const prune = async () => {
    const { store } = site.member().context;
    const [newest] = await store.list();
    const endedAt = site.clock.now() + 1;
    for (let count = 0; newest !== undefined && count < 100; count++)
      await store.create({ ...newest, id: v7(), operation: 'RESTART', state: 'FINISHED', endedAt }, []);
    await store.prune(
      endedAt,
      () => false,
      () => attention.unresolved(),
    );
  };
  return { site, start, assess, state, read, prune, isStopped: async () => (await read())?.needsFollowUp };
}

describe('a failed profile', () => {
  it('is reported with its undo while its content is served', async () => {
    const { state, read } = await failedUpdate();
    state.undo = { change: '0123abcd-rest', revision: 'r0', declined: undefined };
    expect(await read()).toMatchObject({ servesFailedProfile: false, undoRevision: undefined });
    state.servedBy = 'web';
    expect(await read()).toMatchObject({
      servesFailedProfile: true,
      undoRevision: 'r0',
      undoChange: '0123abcd-rest',
      advice: expect.stringContaining('"slipway apply --undo 0123abcd"'),
    });
  });

  it('gives the reason for a declined undo, and no command if no revision has worked', async () => {
    const { state, read } = await failedUpdate();
    state.servedBy = 'web';
    state.undo = { change: '0123abcd', revision: undefined, declined: 'the site is paused' };
    const { advice, undoChange } = (await read()) ?? {};
    expect(advice).toContain('not undone automatically: the site is paused');
    expect([undoChange, advice?.includes('--undo')]).toEqual([undefined, false]);
  });
});

describe('a stopped rollout needs attention', () => {
  it('until its remaining nodes are current', async () => {
    const { assess, isStopped } = await failedUpdate();
    expect(await isStopped()).toBe(true);
    assess('CURRENT');
    expect(await isStopped()).toBe(false);
  });

  it('until later ones of its kind have selected all its remaining nodes', async () => {
    const { start, isStopped } = await failedUpdate();
    await start('RESTART');
    await start('UPDATE', { identities: ['c', 'u', 'v', 'w', 'x', 'y', 'z'] });
    expect(await isStopped()).toBe(true);
    await start('UPDATE', { identities: ['b', 'd', 'e'] });
    expect(await isStopped()).toBe(false);
  });

  it('even after an edit has changed what its nodes would receive', async () => {
    const { site, start, isStopped } = await failedUpdate();
    site.revision = 'fixed';
    site.fingerprint = 'profile.good..';
    await start('UPDATE', { identities: ['c'] });
    expect(await isStopped()).toBe(true);
    await start('UPDATE');
    expect(await isStopped()).toBe(false);
  });

  it('until its change is undone', async () => {
    const { site, read, isStopped } = await failedUpdate();
    await site
      .member()
      .context.store.change((await read())?.id ?? '', (it) => ({ ...it, isWithdrawn: true }));
    expect(await isStopped()).toBe(false);
  });

  it('however long ago it stopped, until it is abandoned', async () => {
    const { site, read, isStopped } = await failedUpdate();
    const later = site.clock.now() + 900 * 86_400_000;
    site.clock.now = () => later;
    const { id = '', advice } = (await read()) ?? {};
    expect([await isStopped(), advice]).toEqual([true, expect.stringContaining(`stop ${id} --abandon`)]);
    await site.member().rollouts.abandon(id, 'ann');
    expect(await isStopped()).toBe(false);
  });

  it('but not again if a later edit outdates its nodes', async () => {
    const { site, isStopped } = await failedUpdate();
    for (const name of 'abcde') site.change(name, { becameCurrentAt: site.clock.now() + 1 });
    expect(await isStopped()).toBe(false);
  });

  it('even after a hundred later ones', async () => {
    const { site, read, prune, isStopped } = await failedUpdate();
    const id = (await read())?.id ?? '';
    await prune();
    expect(await isStopped()).toBe(true);
    await site.member().rollouts.abandon(id, 'ann');
    await prune();
    expect(await read()).toBeUndefined();
  });
});

it('a finished rollout stays stored while a node misses its update', async () => {
  const { site, assess, read, prune } = await failedUpdate();
  await site.member().context.store.change((await read())?.id ?? '', (it) => ({
    ...withAbsent(it, { position: 4, identity: 'e' }, ''),
    state: 'FINISHED',
  }));
  await prune();
  expect(await read()).toBeDefined();
  assess('CURRENT');
  await prune();
  expect(await read()).toBeUndefined();
});

import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { assessedSite, setOf } from '../../../../test/support/harnesses/assessment-harness.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { inputFor } from '../../../../test/support/plans.ts';
import { workingRevision } from '../../model/content-failure.ts';
import { formatFingerprint } from '../../model/fingerprint.ts';
import type { NodeRecord, RecordedUpdate } from '../../model/node-record.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { RolloutStore } from '../rollouts/rollout-store.ts';
import { BackoffRetries } from './backoff-retries.ts';
import { ContentResults } from './content-results.ts';

const { signal } = new AbortController();
const profilesWith = (conf: string, motd = 'hello') =>
  setOf({
    'profiles.yaml': `profiles:
      - { name: web, match: { identity: "*" }, files: [{ path: conf, content: ${conf} }, { path: motd, content: ${motd} }] }`,
  });

/** The node a has confirmed good content, and the profiles now have bad content. */
async function open() {
  const site = await assessedSite(await profilesWith('good'));
  await site.deliver('a');
  const edit = async (conf: string, motd?: string) => {
    site.profiles.current = await profilesWith(conf, motd);
  };
  await edit('bad');
  const store = new MemoryKeyedStore();
  const revision = () => site.profiles.current.revision;
  const results = new ContentResults({
    store,
    rollouts: new RolloutStore(store),
    planner: () => site.planner,
    records: async () => [],
    ownRecord: (name) => site.record(name),
    isGone: (name) => site.record(name) === undefined,
    revision,
  });
  const change = (name: string, fields: Partial<NodeRecord>) =>
    site.records.upsert(identity(name), () => fields);
  /** Stores a delivery of the current content, and returns its run. */
  const send = async (name: string) => {
    const runId = newRunId();
    const input = { ...inputFor(name, { os: 'one' }), nodeKey: 'key' };
    const reply = (await site.helper.askProfiles(input, signal, {})) ?? expect.fail();
    const needed = [site.record(name)?.confirmed?.runId];
    await site.deliveries.store(input.identity, await site.deliveries.describe(runId, input, reply), needed);
    return runId;
  };
  const update = async (fields: Partial<RecordedUpdate> = {}) => {
    const planned = (await site.planner.evaluator.fingerprint(site.record('a'), false)) ?? expect.fail();
    const request = { runId: await send('a'), revision: revision(), fingerprint: formatFingerprint(planned) };
    const failed = {
      ...request,
      state: 'FAILED',
      reason: 'ACTIVATION_FAILED',
      since: 0,
      ...fields,
    } as RecordedUpdate;
    change('a', { update: failed });
    await results.adopt([site.record('a')]);
    return failed;
  };
  const failBoot = async (name: string) => {
    const runId = await send(name);
    const run = { runId } as NodeRecord['run'];
    change(name, {
      state: 'FAILED',
      reason: 'ACTIVATION_FAILED',
      run,
      rollbacks: { count: 1, runId },
      revision: revision(),
    });
    await results.adopt([site.record(name)]);
  };
  const served = async () => (await results.failedUpdates()).map(({ servedBy }) => servedBy);
  return { site, store, results, revision, edit, change, update, failBoot, served };
}

describe('a failed update', () => {
  it('is served until its own change is edited, and again if that returns', async () => {
    const { edit, update, served } = await open();
    await update();
    expect(await served()).toEqual(['web']);
    await edit('bad', 'an unrelated edit');
    expect(await served()).toEqual(['web']);
    for (const conf of ['fixed', 'good']) {
      await edit(conf);
      expect(await served()).toEqual([undefined]);
    }
    await edit('bad');
    expect(await served()).toEqual(['web']);
  });

  it('is served again if a second failed edit is reverted', async () => {
    const { edit, update, served } = await open();
    await update();
    await edit('bad', 'an unrelated edit');
    await update();
    await edit('bad');
    expect(await served()).toEqual(['web']);
    await edit('good');
    expect(await served()).toEqual([undefined]);
  });

  it('outlasts a cancelled update, and leaves the index with a successful one', async () => {
    const { store, change, update, served } = await open();
    const failure = await update();
    change('a', { earlierFailure: failure, update: { ...failure, runId: newRunId(), reason: 'CANCELLED' } });
    expect(await served()).toEqual(['web']);
    change('a', { update: { ...failure, state: 'CONFIRMED' } });
    expect([await served(), await store.count('failed-content')]).toEqual([[], 0]);
  });

  it.each(['UNREACHABLE', 'PROFILE_LOST', 'SITE_UNAVAILABLE', 'FROZEN'])(
    'does not follow from %s',
    async (reason) => {
      const { update, served } = await open();
      await update({ reason });
      expect(await served()).toEqual([]);
    },
  );

  it('includes one without a result once its rollout has given up', async () => {
    const { results, update, served } = await open();
    const { runId } = await update({ state: 'SENT', reason: '' });
    expect(await served()).toEqual([]);
    await results.noteUpdate('a', runId);
    expect(await served()).toEqual(['web']);
  });

  it('is indexed once the store is back', async () => {
    const { store, update, served } = await open();
    const { put } = store;
    store.put = () => Promise.reject(new Error('down'));
    await update();
    store.put = put;
    expect(await served()).toEqual(['web']);
  });
});

it('takes the previous revision for the working one after a fallback', async () => {
  const { site, change } = await open();
  const runId = newRunId();
  change('a', { revision: 'r2-secrets', previousRevision: 'r1', updatedBy: runId, version: '1.0.0' });
  expect(workingRevision(site.record('a'))).toBe('r2');
  change('a', { agentFallback: { runId, since: 0, message: '', version: '1.0.0' } });
  expect(workingRevision(site.record('a'))).toBe('r1');
});

describe('a failed first configuration', () => {
  it('marks its profile until the content changes', async () => {
    const { results, edit, failBoot } = await open();
    await failBoot('b');
    expect([await results.failedUpdates(), [...(await results.failedProfiles())]]).toEqual([
      [],
      [['web', ['b']]],
    ]);
    await edit('fixed');
    expect([...(await results.failedProfiles())]).toEqual([]);
  });

  it('is retried once for each revision that changes its content', async () => {
    const { site, revision, edit, failBoot } = await open();
    const retries = new BackoffRetries({ recordOf: site.records.get, planner: () => site.planner, revision });
    const isRetried = () => retries.hasNewContent(identity('b'));
    await failBoot('b');
    site.profiles.current = { ...site.profiles.current, revision: 'with a new row' };
    expect(await isRetried()).toBe(false);
    await edit('fixed');
    expect([await isRetried(), await isRetried()]).toEqual([true, false]);
  });
});

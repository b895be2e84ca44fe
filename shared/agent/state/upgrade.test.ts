import { describe, expect, test } from 'vitest';
import { CrashingFiles } from '../../../test/support/fakes/crashing-files.ts';
import { MockNodeStore } from '../../../test/support/fakes/mock-node-store.ts';
import { readNodeState } from '../../../test/support/node-state/read-node-state.ts';
import { Semaphore } from '../../async/semaphore.ts';
import { newRunId, parseIdentity, type RunId } from '../../model/identity.ts';
import { commitConfiguration, findRun, withStage } from './node-state.ts';
import { beginUpgrade, completeUpgrade, failUpgrade } from './upgrade.ts';

const identity = parseIdentity('node-1.example.net') ?? expect.fail();
const directory = '/nodes/node-1.example.net';
const now = 1_900_000_000_000;
const runId = newRunId();

function newStore(files: CrashingFiles): MockNodeStore {
  return new MockNodeStore({ identity, directory, files, disk: new Semaphore(4) });
}

function configure(store: MockNodeStore, by: RunId, provision: boolean): Promise<void> {
  const content = `plugin.choria.server.provision = ${provision}\n`;
  return store.saveWithFiles([{ path: 'server.conf', content, mode: 0o600 }], (state, staged) =>
    commitConfiguration(state, by, { ...staged, digest: 'ab'.repeat(32) }, now),
  );
}

describe('an upgrade', () => {
  test('withdraws a committed configuration', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    await configure(store, runId, false);
    await store.save((state) => beginUpgrade(state, runId, now));
    expect(await newStore(files).start(false, now)).toMatchObject({ provisioning: true });
    expect(await readNodeState(directory, files)).toMatchObject({ status: 'NONE', problems: [] });
  });

  test('keeps an installed configuration', async () => {
    const files = new CrashingFiles();
    await configure(newStore(files), runId, true);
    const store = newStore(files);
    await store.start(false, now);
    await store.save((state) => beginUpgrade(state, newRunId(), now));
    expect(store.state.configuration?.status).toBe('INSTALLED');
  });

  test('is reported only by the first start after it', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    await store.save((state) => beginUpgrade(state, runId, now));
    await store.save((state) => completeUpgrade(state, runId, '2.0', now));
    const next = newStore(files);
    expect(await next.start(false, now)).toEqual({ provisioning: true, upgraded: true });
    expect(next.state).toMatchObject({ release: '2.0' });
    expect(findRun(next.state, runId)?.stage).toBe('UPGRADED');
    const later = newStore(files);
    expect(await later.start(false, now)).toEqual({ provisioning: true, upgraded: false });
    expect(later.state.release).toBe('2.0');
  });

  test('that was interrupted is marked as failed and keeps the previous release', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    await store.save((state) => beginUpgrade(state, runId, now));
    const next = newStore(files);
    expect(await next.start(false, now + 5)).toEqual({ provisioning: true, upgraded: false });
    expect(next.state.release).toBeUndefined();
    expect(findRun(next.state, runId)).toMatchObject({ stage: 'FAILED', updatedAt: now + 5 });
    expect((await readNodeState(directory, files)).runs).toMatchObject([{ stage: 'FAILED' }]);
  });

  test('that fails restores the previous release, even if the new one was written', async () => {
    const store = newStore(new CrashingFiles());
    await store.save((state) => completeUpgrade(state, newRunId(), '2.0', now));
    await store.save((state) => completeUpgrade(state, runId, '3.0', now));
    await store.save((state) => failUpgrade(state, runId, '2.0', now));
    expect(store.state).toMatchObject({ release: '2.0', upgraded: false });
    expect(findRun(store.state, runId)?.stage).toBe('FAILED');
  });
});

test('a manifest without the upgrade fields is still readable', async () => {
  const files = new CrashingFiles();
  await files.makeDirectory(`${directory}/state`);
  const manifest = { format: 1, identity, configurations: 3, runs: [] };
  await files.write(`${directory}/state/manifest.json`, JSON.stringify(manifest), 0o600);
  const store = newStore(files);
  expect(await store.start(false, now)).toEqual({ provisioning: true, upgraded: false });
  expect(store.state).toMatchObject({
    configurations: 3,
    release: undefined,
    upgraded: false,
    formerLockHolders: [],
  });
});

test('a run is confirmed again after it restarts a configured node', async () => {
  const files = new CrashingFiles();
  await configure(newStore(files), runId, false);
  const configured = newStore(files);
  await configured.start(false, now);
  await configured.save((state) => withStage(state, runId, 'RESTARTING', now));
  const next = newStore(files);
  await next.start(false, now);
  expect(findRun(next.state, runId)?.stage).toBe('CONFIRMED');
});

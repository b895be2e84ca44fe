import { beforeEach, describe, expect, test } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { AgentHarness, configuration, reasonOf } from '../../../test/support/harnesses/agent-harness.ts';
import { newRunId, type RunId } from '../../model/identity.ts';
import { proof } from '../../trust/proof.ts';

let harness: AgentHarness;

beforeEach(() => {
  harness = new AgentHarness();
});

test('a run configures and restarts the node, and the next boot confirms the run', async () => {
  const agent = await harness.boot();
  const run = harness.newRun();
  expect(agent.identify()).toMatchObject({
    identity: harness.identity,
    bootId: harness.bootId,
    provisioning: true,
  });
  expect(await agent.getInventory(harness.callOf(run))).toMatchObject({ version: '1.0', upgradable: true });
  expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toBeUndefined();
  await agent.configure(harness.callOf(run), configuration(1));
  expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'CONFIGURED' });
  expect(await agent.restart(harness.callOf(run), 1_000)).toBe(500);
  expect(harness.stops).toEqual([{ rpc: 'Restart', runId: run.runId, at: harness.clock.monotonic() + 500 }]);
  expect(agent.identify().provisioning).toBe(false);
  expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'RESTARTING' });
  await agent.stop();

  const next = await harness.boot();
  expect(next.identify()).toMatchObject({ bootId: harness.bootId, provisioning: false });
  expect(await next.getRunStatus(harness.callOf(run), run.runId.toUpperCase())).toMatchObject({
    stage: 'CONFIRMED',
    configurationDigest: configuration(1).digest,
  });
  expect(harness.commits).toBe(1);
});

test('the inventory preserves large integers in the facts', async () => {
  const agent = await harness.boot();
  const { factsJson, machinesJson } = await agent.getInventory(harness.callOf(harness.newRun()));
  expect(JSON.parse(factsJson)).toMatchObject({ fqdn: harness.identity });
  expect(factsJson).toContain('9007199254740994');
  expect(JSON.stringify(JSON.parse(factsJson.replace('994', '993')))).not.toContain('9007199254740993');
  expect(JSON.parse(machinesJson)).toEqual([]);
});

describe('a node with a secret', () => {
  const proofBy = (secret: string, runId: RunId, challenge = harness.challenge) =>
    proof({ secret, identity: harness.identity, runId, challenge, certificateSha256: '' });

  test('requires a proof that is bound to the secret, the boot and the run', async () => {
    const agent = await harness.boot('s3cret');
    const run = harness.newRun();
    const attempt = (given: string) => reasonOf(agent.getInventory(harness.callOf(run, { proof: given })));
    expect(await attempt('')).toBe('PROOF_INVALID');
    expect(await attempt(proofBy('other', run.runId))).toBe('PROOF_INVALID');
    expect(await attempt(proofBy('s3cret', newRunId()))).toBe('PROOF_INVALID');
    expect(await attempt(proofBy('s3cret', run.runId, new Uint8Array(32)))).toBe('PROOF_INVALID');
    expect(await attempt(proofBy('s3cret', run.runId))).toBe('done');
  });

  test('accepts a restart with a valid proof after it is configured', async () => {
    const agent = await harness.boot('s3cret');
    const run = harness.newRun();
    const call = () => harness.callOf(run, { proof: proofBy('s3cret', run.runId) });
    await agent.configure(call(), configuration(1));
    await agent.stop();
    const configured = await harness.boot('s3cret');
    expect(await reasonOf(configured.restart(harness.callOf(run), 0))).toBe('PROOF_INVALID');
    expect(await reasonOf(configured.restart(call(), 0))).toBe('done');
  });
});

describe('a configuration', () => {
  test('with the same content is committed once and reassigned to the later run', async () => {
    const agent = await harness.boot();
    const first = harness.newRun();
    const second = harness.newRun();
    await agent.configure(harness.callOf(first), configuration(1));
    await agent.configure(harness.callOf(second), configuration(1));
    expect(harness.commits).toBe(1);
    expect(await harness.onDisk()).toMatchObject({
      configurations: 1,
      runId: second.runId,
      stage: 'CONFIGURED',
    });
  });

  test('with different content replaces the committed one', async () => {
    const agent = await harness.boot();
    await agent.configure(harness.callOf(harness.newRun()), configuration(1));
    await agent.configure(harness.callOf(harness.newRun()), configuration(2));
    expect(harness.commits).toBe(2);
    await agent.stop();
    await harness.boot();
    const onDisk = await harness.onDisk();
    expect(onDisk).toMatchObject({ configurations: 2, digest: configuration(2).digest, problems: [] });
    expect(onDisk.settings.get('version')).toBe('2');
  });

  test('that is refused marks the run as failed', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const bad = { ...configuration(1), configurationJson: '{}' };
    expect(await reasonOf(agent.configure(harness.callOf(run), bad))).toBe('ARGUMENT_INVALID');
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'FAILED' });
    await agent.stop();
    const next = await harness.boot();
    expect(await next.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({
      stage: 'FAILED',
      configurationDigest: '',
    });
  });

  test('that cannot be written fails the run and keeps the previous one', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1));
    harness.files.beforeWrite = (path) =>
      path.endsWith('/1') ? Promise.reject(new Error('no space left')) : Promise.resolve();
    await expect(agent.configure(harness.callOf(run), configuration(2))).rejects.toThrow('no space left');
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({
      stage: 'FAILED',
      configurationDigest: configuration(1).digest,
    });
    expect(await harness.onDisk()).toMatchObject({
      digest: configuration(1).digest,
      problems: [],
    });
  });

  test('whose final sync failed can be completed by a retry', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const bytes = configuration(1, { 'plugin.choria.server.provision': 'false' });
    let syncs = 0;
    harness.files.beforeSync = (path) =>
      path.endsWith('/state') && ++syncs === 1 ? Promise.reject(new Error('disk failed')) : Promise.resolve();
    await expect(agent.configure(harness.callOf(run), bytes)).rejects.toThrow('disk failed');
    await agent.configure(harness.callOf(run), bytes);
    await agent.restart(harness.callOf(run), 0);
    await agent.stop();
    const next = await harness.boot();
    expect(next.identify().provisioning).toBe(false);
    expect(await harness.onDisk()).toMatchObject({ configurations: 1, problems: [] });
  });

  test('has no effect if the caller cancels before the commit', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const release = harness.holdWrites(/staging-\d+\/0$/);
    const cancel = new AbortController();
    const configuring = agent.configure(harness.callOf(run, {}, cancel.signal), configuration(1));
    const failed = expect(configuring).rejects.toThrow('cancelled');
    await settle();
    cancel.abort(new Error('cancelled'));
    release();
    await failed;
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toBeUndefined();
    expect(await harness.onDisk()).toMatchObject({ configurations: 0, status: 'NONE' });
    expect(harness.commits).toBe(0);
  });

  test('has no effect if the caller cancels while it is queued', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const release = harness.holdWrites(/staging-\d+\/0$/);
    const cancel = new AbortController();
    const first = agent.configure(harness.callOf(run), configuration(1));
    const second = agent.configure(harness.callOf(run, {}, cancel.signal), configuration(2));
    const failed = expect(second).rejects.toThrow('cancelled');
    await settle();
    cancel.abort(new Error('cancelled'));
    await failed;
    release();
    await first;
    expect(await harness.onDisk()).toMatchObject({ digest: configuration(1).digest });
  });

  test('is not committed after a later run has locked the node', async () => {
    const agent = await harness.boot();
    const early = harness.newRun();
    const late = harness.newRun();
    const release = harness.holdWrites(/staging-\d+\/0$/);
    const configuring = reasonOf(agent.configure(harness.callOf(early), configuration(1)));
    await settle();
    const inventory = agent.getInventory(harness.callOf(late));
    await settle();
    release();
    await inventory;
    expect(await configuring).toBe('STALE_FENCE');
    expect(await harness.onDisk()).toMatchObject({ configurations: 0, status: 'NONE' });
    expect(await agent.getRunStatus(harness.callOf(late), early.runId)).toBeUndefined();
  });
});

describe('mutating calls', () => {
  test('run one at a time, in order', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const release = harness.holdWrites(/staging-1\/0$/);
    const done: string[] = [];
    const first = agent.configure(harness.callOf(run), configuration(1)).then(() => done.push('first'));
    const second = agent.configure(harness.callOf(run), configuration(2)).then(() => done.push('second'));
    const restart = agent.restart(harness.callOf(run), 0).then(() => done.push('restart'));
    await settle();
    expect(done).toEqual([]);
    release();
    await Promise.all([first, second, restart]);
    expect(done).toEqual(['first', 'second', 'restart']);
    expect(await harness.onDisk()).toMatchObject({ digest: configuration(2).digest });
  });
});

import { beforeEach, describe, expect, test } from 'vitest';
import { PowerLossError } from '../../../test/support/fakes/crashing-files.ts';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import {
  AgentHarness,
  configuration,
  type Run,
  reasonOf,
} from '../../../test/support/harnesses/agent-harness.ts';
import type { Agent } from './agent.ts';
import { AgentStoppedError, UnsupportedError } from './refusal.ts';

const release = { repository: 'https://releases.example.net', version: '2.0' };

let harness: AgentHarness;

beforeEach(() => {
  harness = new AgentHarness();
});

/** Returns an object whose `now` field tracks the state of the call. */
function track(call: Promise<unknown>): { now: string } {
  const seen = { now: 'pending' };
  void reasonOf(call).then((reason) => {
    seen.now = reason;
  });
  return seen;
}

async function upgrade(agent: Agent, run: Run, to = release): Promise<string> {
  const upgrading = track(agent.updateRelease(harness.callOf(run), to));
  await harness.clock.advance(1_000);
  return upgrading.now;
}

describe('an upgrade', () => {
  test('replies after the installation, then restarts in provisioning mode with the new release', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    expect(agent.identify()).toMatchObject({ version: '1.0', upgradable: true });
    const upgrading = track(agent.updateRelease(harness.callOf(run), release));
    await harness.clock.advance(999);
    expect(upgrading.now).toBe('pending');
    expect(agent.identify()).toMatchObject({ provisioning: false, version: '1.0' });
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'UPGRADING' });
    expect(harness.stops).toEqual([]);
    await harness.clock.advance(1);
    expect(upgrading.now).toBe('done');
    expect(harness.upgrades).toEqual({ accepted: 1, failed: 0 });
    expect(harness.stops).toEqual([
      { rpc: 'UpdateRelease', runId: run.runId, at: harness.clock.monotonic() + 100 },
    ]);
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'UPGRADED' });
    await agent.stop();

    const next = await harness.boot();
    expect(next.identify()).toMatchObject({ provisioning: true, version: '2.0' });
    expect(await next.getInventory(harness.callOf(run))).toMatchObject({ version: '2.0', upgradable: true });
    expect(await next.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'UPGRADED' });
  });

  test('accepts an older release', async () => {
    const agent = await harness.boot();
    expect(await upgrade(agent, harness.newRun(), { ...release, version: '0.9' })).toBe('done');
    await agent.stop();
    expect((await harness.boot()).identify().version).toBe('0.9');
  });

  test('withdraws a committed configuration', async () => {
    const agent = await harness.boot();
    await agent.configure(harness.callOf(harness.newRun()), configuration(1));
    expect(await upgrade(agent, harness.newRun())).toBe('done');
    expect(await harness.files.list(`${harness.directory}/state`)).toEqual(['manifest.json']);
    await agent.stop();
    expect((await harness.boot()).identify()).toMatchObject({ provisioning: true, version: '2.0' });
    expect(await harness.onDisk()).toMatchObject({ status: 'NONE', problems: [] });
  });

  test('that has no effect restarts the node with its previous release', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const ineffective = { ...release, ineffective: true };
    const upgrading = track(agent.updateRelease(harness.callOf(run), ineffective));
    await harness.clock.advance(1_000);
    expect(upgrading.now).toBe('done');
    expect(harness.stops).toHaveLength(1);
    await agent.stop();
    const next = await harness.boot();
    expect(next.identify().version).toBe('1.0');
    expect(await next.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'UPGRADED' });
  });

  test('can be joined by its own run while pending, and other calls are refused', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const first = track(agent.updateRelease(harness.callOf(run), release));
    const waiting = track(agent.updateRelease(harness.callOf(run), release));
    await harness.clock.advance(500);
    const late = track(agent.updateRelease(harness.callOf(run), release));
    expect(await reasonOf(agent.updateRelease(harness.callOf(harness.newRun()), release))).toBe('STOPPING');
    expect(await reasonOf(agent.configure(harness.callOf(run), configuration(1)))).toBe('STOPPING');
    expect(await reasonOf(agent.getInventory(harness.callOf(run)))).toBe('STOPPING');
    expect([first.now, waiting.now, late.now]).toEqual(['pending', 'pending', 'pending']);
    await harness.clock.advance(500);
    expect([first.now, waiting.now, late.now]).toEqual(['done', 'done', 'done']);
    expect(await reasonOf(agent.updateRelease(harness.callOf(run), release))).toBe('done');
    expect(await reasonOf(agent.configure(harness.callOf(run), configuration(1)))).toBe('STOPPING');
    expect(harness.upgrades).toEqual({ accepted: 1, failed: 0 });
    expect(harness.stops).toHaveLength(1);
  });

  test("refuses a retry for a different release and keeps the run's stage", async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const upgrading = track(agent.updateRelease(harness.callOf(run), release));
    await settle();
    const another = { ...release, version: '3.0' };
    expect(await reasonOf(agent.updateRelease(harness.callOf(run), another))).toBe('STOPPING');
    const bad = { ...release, version: '' };
    expect(await reasonOf(agent.updateRelease(harness.callOf(run), bad))).toBe('ARGUMENT_INVALID');
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'UPGRADING' });
    await harness.clock.advance(1_000);
    expect(upgrading.now).toBe('done');
  });

  test.each([
    { ...release, repository: '' },
    { ...release, version: '' },
    { ...release, version: '2.0\n' },
    { ...release, version: '2'.repeat(129) },
    { ...release, repository: 'https://a\r\nb' },
  ])('refuses an invalid release and records the failure: %j', async (bad) => {
    const agent = await harness.boot();
    const run = harness.newRun();
    expect(await reasonOf(agent.updateRelease(harness.callOf(run), bad))).toBe('ARGUMENT_INVALID');
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'FAILED' });
    expect(agent.identify().provisioning).toBe(true);
  });

  test('is unsupported if the node is not upgradable', async () => {
    const agent = await harness.boot(undefined, { upgradable: false });
    expect(agent.identify().upgradable).toBe(false);
    const call = harness.callOf(harness.newRun());
    await expect(agent.updateRelease(call, release)).rejects.toBeInstanceOf(UnsupportedError);
    expect((await agent.getInventory(call)).upgradable).toBe(false);
    expect(
      await reasonOf(agent.updateRelease(harness.callOf({ ...harness.newRun(), fence: 0n }), release)),
    ).toBe('STALE_FENCE');
  });

  test('of a configured node is refused', async () => {
    const agent = await harness.boot();
    await agent.configure(harness.callOf(harness.newRun()), configuration(1));
    await agent.stop();
    const configured = await harness.boot();
    expect(await reasonOf(configured.updateRelease(harness.callOf(harness.newRun()), release))).toBe(
      'NOT_PROVISIONING',
    );
  });
});

describe('cancellation by the caller', () => {
  test('has no effect on the node before the upgrade is accepted', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1));
    const resumeWrites = harness.holdWrites(/manifest\.json\.new$/);
    const cancel = new AbortController();
    const upgrading = track(agent.updateRelease(harness.callOf(run, {}, cancel.signal), release));
    await settle();
    cancel.abort(new Error('cancelled'));
    resumeWrites();
    await settle();
    expect(upgrading.now).toContain('cancelled');
    await harness.clock.advance(10_000);
    expect(harness.upgrades.accepted).toBe(0);
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'CONFIGURED' });
    expect(await harness.onDisk()).toMatchObject({ status: 'COMMITTED', release: undefined, problems: [] });
  });

  test('does not stop an accepted upgrade', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const cancel = new AbortController();
    const upgrading = track(agent.updateRelease(harness.callOf(run, {}, cancel.signal), release));
    await harness.clock.advance(500);
    cancel.abort(new Error('cancelled'));
    await settle();
    expect(upgrading.now).toContain('cancelled');
    await harness.clock.advance(500);
    expect(harness.stops).toHaveLength(1);
    expect(await harness.onDisk()).toMatchObject({ release: '2.0', runs: [{ stage: 'UPGRADED' }] });
  });
});

describe('a disk error', () => {
  test('during acceptance fails the run without upgrading', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    let writes = 0;
    harness.files.beforeWrite = () =>
      ++writes === 1 ? Promise.reject(new Error('no space left')) : Promise.resolve();
    expect(await upgrade(agent, run)).toContain('no space left');
    expect(harness.upgrades.accepted).toBe(0);
    expect(await harness.onDisk()).toMatchObject({ release: undefined, runs: [{ stage: 'FAILED' }] });
    expect(await upgrade(agent, run)).toBe('done');
  });

  test.each(['write', 'sync'])(
    'in the final %s keeps the node running with its old release',
    async (operation) => {
      const agent = await harness.boot();
      const run = harness.newRun();
      const upgrading = track(agent.updateRelease(harness.callOf(run), release));
      await harness.clock.advance(500);
      const failOnce = () => {
        harness.files.beforeWrite = async () => {};
        harness.files.beforeSync = async () => {};
        return Promise.reject(new Error('no space left'));
      };
      if (operation === 'write') harness.files.beforeWrite = failOnce;
      else harness.files.beforeSync = failOnce;
      await harness.clock.advance(500);
      expect(upgrading.now).toContain('no space left');
      expect(harness.upgrades).toEqual({ accepted: 1, failed: 1 });
      expect(harness.stops).toEqual([]);
      expect(agent.identify().provisioning).toBe(true);
      expect(await harness.onDisk()).toMatchObject({ release: undefined, runs: [{ stage: 'FAILED' }] });
      await agent.configure(harness.callOf(run), configuration(1));
      await agent.stop();
      expect((await harness.boot()).identify()).toMatchObject({ provisioning: false, version: '1.0' });
    },
  );

  test('that persists restarts the node, and the next boot marks the run as failed', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    const upgrading = track(agent.updateRelease(harness.callOf(run), release));
    await harness.clock.advance(500);
    harness.files.beforeWrite = () => Promise.reject(new Error('no space left'));
    await harness.clock.advance(500);
    expect(upgrading.now).toContain('no space left');
    expect(harness.stops).toHaveLength(1);
    await agent.stop();
    harness.files.beforeWrite = async () => {};
    const next = await harness.boot();
    expect(next.identify()).toMatchObject({ provisioning: true, version: '1.0' });
    expect(await next.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'FAILED' });
  });
});

test('stopping the agent aborts an upgrade, and the next boot runs the previous release', async () => {
  const agent = await harness.boot();
  const run = harness.newRun();
  const upgrading = expect(agent.updateRelease(harness.callOf(run), release)).rejects.toBeInstanceOf(
    AgentStoppedError,
  );
  await harness.clock.advance(500);
  await agent.stop();
  await upgrading;
  await harness.clock.advance(10_000);
  expect(harness.stops).toEqual([]);
  const next = await harness.boot();
  expect(next.identify()).toMatchObject({ provisioning: true, version: '1.0' });
  expect(await next.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'FAILED' });
});

test("after a power loss at any point of an upgrade, the version matches the run's stage", async () => {
  const seen = new Set<string>();
  for (const kept of [(n: number) => n, () => 0, (n: number) => n >> 1]) {
    let crashed = true;
    for (let operation = 1; crashed; operation++) {
      harness = new AgentHarness();
      const agent = await harness.boot();
      const [before, run] = [harness.newRun(), harness.newRun()];
      await agent.configure(harness.callOf(before), configuration(1));
      harness.files.crashAt(operation);
      const result = await upgrade(agent, run);
      await agent.stop();
      // The crash may also happen during the next start.
      const starting = await harness.boot().catch((error) => {
        if (!(error instanceof PowerLossError)) throw error;
        return undefined;
      });
      crashed = starting === undefined;
      harness.files.reboot(kept);
      const next = await harness.boot();
      const { version, provisioning } = next.identify();
      const onDisk = await harness.onDisk();
      const stage = onDisk.runs.find(({ runId }) => runId === run.runId)?.stage ?? 'NONE';
      seen.add(`${stage} ${version} ${provisioning ? 'provisioning' : 'configured'}`);
      expect(onDisk.problems).toEqual([]);
      if (result === 'done') expect(stage).toBe('UPGRADED');
      expect(onDisk.runs.find(({ runId }) => runId === before.runId)?.stage).toBe(
        provisioning ? 'CONFIGURED' : 'CONFIRMED',
      );
    }
  }
  expect([...seen].sort()).toEqual([
    'FAILED 1.0 provisioning',
    'NONE 1.0 configured',
    'UPGRADED 2.0 provisioning',
  ]);
});

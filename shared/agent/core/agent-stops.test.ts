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
import { AgentStoppedError } from './refusal.ts';

let harness: AgentHarness;

beforeEach(() => {
  harness = new AgentHarness();
});

describe('a stop', () => {
  test('is refused if the node would restart in provisioning mode', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('PROVISIONING_ENABLED');
    await agent.configure(
      harness.callOf(run),
      configuration(1, { 'plugin.choria.server.provision': 'true' }),
    );
    expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('PROVISIONING_ENABLED');
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'FAILED' });
    await agent.configure(
      harness.callOf(run),
      configuration(2, { 'plugin.choria.server.provision': 'false' }),
    );
    expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('done');
  });

  test('uses a configuration that was committed even though the following sync failed', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.configure(
      harness.callOf(run),
      configuration(1, { 'plugin.choria.server.provision': 'false' }),
    );
    harness.files.beforeSync = (path) => {
      if (!path.endsWith('/state')) return Promise.resolve();
      harness.files.beforeSync = async () => {};
      return Promise.reject(new Error('disk failed'));
    };
    const staysOn = configuration(2, { 'plugin.choria.server.provision': 'true' });
    await expect(agent.configure(harness.callOf(run), staysOn)).rejects.toThrow('disk failed');
    expect(await harness.onDisk()).toMatchObject({ status: 'COMMITTED', digest: staysOn.digest });
    expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('PROVISIONING_ENABLED');
  });

  test('uses the earlier configuration if its replacement failed', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1));
    harness.files.beforeWrite = (path) =>
      path.includes('staging-2') ? Promise.reject(new Error('no space left')) : Promise.resolve();
    const staysOn = configuration(2, { 'plugin.choria.server.provision': 'true' });
    await expect(agent.configure(harness.callOf(run), staysOn)).rejects.toThrow('no space left');
    expect(await reasonOf(agent.restart(harness.callOf(run), 0))).toBe('done');
  });

  test('is idempotent for its own run while pending, and other calls are refused', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1));
    await agent.restart(harness.callOf(run), 10_000);
    await harness.clock.advance(1_000);
    expect(await agent.restart(harness.callOf(run), 10_000)).toBe(4_000);
    expect(harness.stops).toHaveLength(1);
    expect(await reasonOf(agent.shutdown(harness.callOf(run)))).toBe('STOPPING');
    expect(await reasonOf(agent.configure(harness.callOf(run), configuration(2)))).toBe('STOPPING');
    expect(await reasonOf(agent.restart(harness.callOf(harness.newRun()), 0))).toBe('STOPPING');
  });

  test('stays pending after an invalid retry', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.configure(harness.callOf(run), configuration(1));
    await agent.restart(harness.callOf(run), 10_000);
    expect(await reasonOf(agent.restart(harness.callOf(run), -1))).toBe('ARGUMENT_INVALID');
    expect(await agent.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'RESTARTING' });
  });

  test('by Shutdown is recorded for the next boot', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.shutdown(harness.callOf(run));
    await agent.stop();
    const next = await harness.boot();
    expect(next.identify().provisioning).toBe(true);
    expect(await next.getRunStatus(harness.callOf(run), run.runId)).toMatchObject({ stage: 'STOPPING' });
  });

  test('by Reprovision removes the configuration and returns to provisioning mode', async () => {
    const agent = await harness.boot();
    await agent.configure(harness.callOf(harness.newRun()), configuration(1));
    await agent.stop();
    const configured = await harness.boot();
    const run = harness.newRun();
    expect(await reasonOf(configured.configure(harness.callOf(run), configuration(2)))).toBe(
      'NOT_PROVISIONING',
    );
    await configured.reprovision(harness.callOf(run));
    await configured.stop();
    const next = await harness.boot();
    expect(next.identify().provisioning).toBe(true);
    expect(await harness.onDisk()).toMatchObject({
      configurations: 1,
      status: 'NONE',
      problems: [],
    });
    expect(
      await reasonOf(next.configure(harness.callOf({ ...harness.newRun(), fence: 0n }), configuration(1))),
    ).toBe('STALE_FENCE');
  });
});

describe('after a power loss at any point of a stop', () => {
  /**
   * Repeats the stop with a crash at each file operation up to the next boot. Returns the distinct outcomes.
   */
  async function outcomes(configured: boolean, stop: (agent: Agent, run: Run) => Promise<number>) {
    const seen = new Set<string>();
    for (const kept of [(n: number) => n, () => 0, (n: number) => n >> 1]) {
      let crashed = true;
      for (let operation = 1; crashed; operation++) {
        harness = new AgentHarness();
        let agent = await harness.boot();
        await agent.configure(harness.callOf(harness.newRun()), configuration(1));
        if (configured) {
          await agent.stop();
          agent = await harness.boot();
        }
        const run = harness.newRun();
        harness.files.crashAt(operation);
        const result = await reasonOf(stop(agent, run));
        await agent.stop();
        crashed = await harness.boot().then(
          () => false,
          (error) => {
            if (!(error instanceof PowerLossError)) throw error;
            return true;
          },
        );
        harness.files.reboot(kept);
        const { provisioning } = (await harness.boot()).identify();
        const { problems, runs } = await harness.onDisk();
        expect(problems).toEqual([]);
        const record = runs.find(({ runId }) => runId === run.runId)?.stage ?? 'NONE';
        if (result === 'done') expect(record).not.toBe('NONE');
        seen.add(`${record} ${provisioning ? 'provisioning' : 'configured'}`);
      }
    }
    return [...seen].sort();
  }

  test('Reprovision has taken effect completely or not at all', async () => {
    expect(await outcomes(true, (agent, run) => agent.reprovision(harness.callOf(run)))).toEqual([
      'NONE configured',
      'RESTARTING provisioning',
    ]);
  });

  test('a restarting node starts with its configuration', async () => {
    expect(await outcomes(false, (agent, run) => agent.restart(harness.callOf(run), 0))).toEqual([
      'NONE configured',
      'RESTARTING configured',
    ]);
  });
});

test('GetRunStatus returns only durable state', async () => {
  const agent = await harness.boot();
  await agent.configure(harness.callOf(harness.newRun()), configuration(1));
  await agent.stop();
  const configured = await harness.boot();
  const run = harness.newRun();
  let synced = () => {};
  harness.files.beforeSync = () => new Promise((resolve) => (synced = resolve));
  const stopping = configured.reprovision(harness.callOf(run));
  await settle();
  let result: unknown = 'nothing yet';
  const query = configured.getRunStatus(harness.callOf(run), run.runId).then((record) => {
    result = record?.stage;
  });
  await settle();
  expect(result).toBe('nothing yet');
  synced();
  await Promise.all([stopping, query]);
  expect(result).toBe('RESTARTING');
});

test('a stopping agent rejects calls and commits nothing more', async () => {
  const agent = await harness.boot();
  const run = harness.newRun();
  const release = harness.holdWrites(/manifest\.json\.new$/);
  const configuring = agent.configure(harness.callOf(run), configuration(1));
  const waiting = agent.configure(harness.callOf(run), configuration(2));
  const both = Promise.all([
    expect(configuring).rejects.toBeInstanceOf(AgentStoppedError),
    expect(waiting).rejects.toBeInstanceOf(AgentStoppedError),
  ]);
  await settle();
  const stopping = agent.stop();
  release();
  await Promise.all([both, stopping]);
  await expect(agent.getInventory(harness.callOf(run))).rejects.toBeInstanceOf(AgentStoppedError);
  expect(() => agent.identify()).toThrow(AgentStoppedError);
  expect(await harness.onDisk()).toMatchObject({ configurations: 0 });
});

import { beforeEach, describe, expect, test } from 'vitest';
import {
  AgentHarness,
  configuration,
  type Run,
  reasonOf,
} from '../../../test/support/harnesses/agent-harness.ts';
import { newRunId } from '../../model/identity.ts';
import type { Agent } from './agent.ts';

let harness: AgentHarness;

beforeEach(() => {
  harness = new AgentHarness();
});

describe('the site lock', () => {
  test('survives a reboot, including its idle time', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.getInventory(harness.callOf(run));
    await agent.stop();
    await harness.clock.advance(45_000);
    const next = await harness.boot();
    const stale = next.getInventory(harness.callOf({ runId: newRunId(), fence: run.fence - 1n }));
    await expect(stale).rejects.toMatchObject({
      refusal: { reason: 'STALE_FENCE', fence: run.fence, idleMs: 45_000 },
    });
    const elsewhere = next.getInventory(harness.callOf(harness.newRun(), { site: 'elsewhere' }));
    await expect(elsewhere).rejects.toMatchObject({ refusal: { reason: 'LOCKED', retryAfterMs: 75_000 } });
  });

  test("remembers a site's fence after another site has held the lock", async () => {
    const early = harness.newRun();
    const late = harness.newRun();
    const read = async (agent: Agent, run: Run, site: string) =>
      await reasonOf(agent.getInventory(harness.callOf(run, { site })));
    const agent = await harness.boot();
    expect(await read(agent, late, 'default')).toBe('done');
    await harness.clock.advance(120_000);
    expect(await read(agent, { runId: newRunId(), fence: 1n }, 'elsewhere')).toBe('done');
    await harness.clock.advance(120_000);
    expect(await read(agent, early, 'default')).toBe('STALE_FENCE');
    await agent.stop();

    const next = await harness.boot();
    const stale = next.getInventory(harness.callOf(early));
    await expect(stale).rejects.toMatchObject({
      refusal: { reason: 'STALE_FENCE', fence: late.fence, idleMs: 240_000 },
    });
    expect(await read(next, late, 'default')).toBe('done');
    await harness.clock.advance(120_000);
    expect(await read(next, { runId: newRunId(), fence: 0n }, 'elsewhere')).toBe('STALE_FENCE');
  });

  test('is cleared once the node is configured', async () => {
    const agent = await harness.boot();
    await agent.configure(harness.callOf(harness.newRun()), configuration(1));
    await agent.stop();
    const next = await harness.boot();
    const reading = next.getRunStatus(
      harness.callOf({ runId: newRunId(), fence: 0n }, { site: 'elsewhere' }),
      newRunId(),
    );
    expect(await reasonOf(reading)).toBe('done');
  });

  test('is persisted again if the stored time is out of date', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.getInventory(harness.callOf(run));
    await harness.clock.advance(60_000);
    await agent.getRunStatus(harness.callOf(run), run.runId);
    await agent.stop();
    await harness.clock.advance(90_000);
    const elsewhere = (await harness.boot()).getInventory(
      harness.callOf(harness.newRun(), { site: 'elsewhere' }),
    );
    await expect(elsewhere).rejects.toMatchObject({ refusal: { reason: 'LOCKED', retryAfterMs: 30_000 } });
  });

  test('is not persisted on every call', async () => {
    const agent = await harness.boot();
    const run = harness.newRun();
    await agent.getInventory(harness.callOf(run));
    const { operations } = harness.files;
    await agent.getInventory(harness.callOf(run));
    await agent.getRunStatus(harness.callOf(run), run.runId);
    expect(harness.files.operations).toBe(operations);
  });
});

import { beforeEach, describe, expect, test } from 'vitest';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { agentOf, NodeHarness } from '../../../test/support/harnesses/node-harness.ts';
import { Swarm } from './swarm.ts';

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

describe('a swarm', () => {
  const newSwarm = (count: number, boots = new Semaphore(count)) =>
    new Swarm({
      count,
      clock: harness.clock,
      log: silentLogger(),
      newNode: (_index, onPhase) => harness.newNode({ onPhase, boots }),
    });

  test('spreads the first boots over the given time', async () => {
    const swarm = newSwarm(10);
    const started = swarm.start(1_000);
    await harness.clock.advance(450);
    expect(swarm.counts.PROVISIONING).toBe(5);
    expect(swarm.started).toBe(false);
    await harness.clock.advance(550);
    await started;
    expect(swarm.counts.PROVISIONING).toBe(10);
    expect(swarm.started).toBe(true);
  });

  test('respects the limit on concurrent boots', async () => {
    const boots = new Semaphore(1);
    const release = await boots.acquire();
    const swarm = newSwarm(3, boots);
    const started = swarm.start(0);
    await harness.clock.advance(1_000);
    expect(swarm.counts.DOWN).toBe(3);
    release();
    await started;
    expect(swarm.counts.PROVISIONING).toBe(3);
  });

  test('resolves allShutDown when its last node has shut down', async () => {
    const swarm = newSwarm(2);
    await swarm.start(0);
    let done = false;
    void swarm.allShutDown.then(() => {
      done = true;
    });
    for (const index of [0, 1]) {
      const node = swarm.node(index) ?? expect.fail('no node');
      expect(done).toBe(false);
      await agentOf(node).shutdown(harness.callTo(node, newRunId()));
      await harness.clock.advance(1_000);
    }
    expect(done).toBe(true);
  });

  test('does not resolve allShutDown when it is ended', async () => {
    const swarm = newSwarm(1);
    await swarm.start(0);
    let done = false;
    void swarm.allShutDown.then(() => {
      done = true;
    });
    await swarm.end(1_000);
    await harness.clock.advance(10);
    expect(done).toBe(false);
    expect(swarm.counts.STOPPED).toBe(1);
  });
});

import { describe, expect, it } from 'vitest';
import { sleep } from '../../../shared/clock.js';
import { dropped } from '../../../test/fakes/fake-node-agent.js';
import { RunBench } from '../../../test/fakes/run-bench.js';

/** Longer than any call may take, and than a run. */
const turnMs = 20_000;

function crowdedBench(): RunBench {
  const bench: RunBench = new RunBench({ runTimeoutMs: turnMs / 4, turn: () => sleep(bench.clock, turnMs) });
  return bench;
}

describe('a run among many', () => {
  it('waits its turn for Identify and GetInventory, which is not held against the node', async () => {
    const bench = crowdedBench();
    expect(await bench.run()).toMatchObject({ outcome: { kind: 'PROVISIONED' }, durationMs: 2 * turnMs });
    expect(bench.sink.of('STEP_FAILED')).toEqual([]);
  });

  it('asks what became of Configure without waiting for a turn', async () => {
    const bench = crowdedBench();
    bench.node.fault('configure', { kind: 'LOSE_REPLY', failure: dropped });
    const { outcome, durationMs } = await bench.run();
    expect(outcome.kind).toBe('PROVISIONED');
    expect(durationMs).toBeLessThan(3 * turnMs);
  });

  it('says that it waits, and ends at once and without a call where it is interrupted then', async () => {
    const bench = crowdedBench();
    const run = bench.start();
    await bench.clock.advance(turnMs / 2);
    expect(run.progress).toMatchObject({ step: 'IDENTIFY', wait: { kind: 'TURN' } });
    run.interrupt('PAUSED');
    expect(await bench.finish(run)).toMatchObject({
      outcome: { kind: 'CANCELLED', cause: 'PAUSED' },
      durationMs: turnMs / 2,
    });
    expect(bench.node.calls).toEqual([]);
  });
});

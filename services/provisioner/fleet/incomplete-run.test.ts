import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../shared/model/identity.js';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import {
  FleetBench,
  failure,
  intervalMs,
  provisioned,
} from '../../../test/support/harnesses/fleet-harness.js';
import { boot, cameUp, identity, sighted } from '../../../test/support/node-events.js';
import { Counters } from './counters.js';

const a = identity('a');
const restartUnsettled = { kind: 'PROVISIONED', unsettled: true } as const;

async function failAfterConfigure(bench: FleetBench, bootNumber = 1) {
  bench.fleet.handle(sighted('a', bootNumber));
  const { runId } = bench.runs.last;
  await bench.end(failure('RPC_FAILED'), undefined, 'CONFIGURED');
  return runId;
}

/** The messages of the runs that have finished, in order. */
function messages(bench: FleetBench): string[] {
  return bench.sink.of('RUN_FINISHED').map(({ message }) => message);
}

describe('a node that a run configured and could not restart', () => {
  it('passes the incomplete run to the next run, whose message names it', async () => {
    const bench = new FleetBench();
    const runId = await failAfterConfigure(bench);
    bench.fleet.handle(sighted('a'));
    expect(bench.runs.last.task.incompleteRun).toBe(runId);
    await bench.end(provisioned);
    expect(messages(bench).at(-1)).toBe(`run ${runId} had configured it and could not restart it`);
  });

  it('keeps the incomplete run after a reboot into provisioning mode', async () => {
    const bench = new FleetBench();
    const runId = await failAfterConfigure(bench);
    bench.fleet.handle(sighted('a', 2));
    expect(bench.runs.last.task.incompleteRun).toBe(runId);
  });

  it('is reported as perhaps configured if the result of Configure is unknown', async () => {
    const bench = new FleetBench();
    bench.fleet.handle(sighted('a'));
    const { runId } = bench.runs.last;
    await bench.end(failure('RPC_FAILED'), undefined, 'PERHAPS_CONFIGURED');
    bench.fleet.handle(sighted('a'));
    await bench.end(restartUnsettled);
    expect(messages(bench).at(-1)).toBe(
      `the restart is not settled: check that the node confirms the run; run ${runId} had perhaps configured it and could not restart it`,
    );
  });

  it('keeps the latest incomplete run across deferred runs', async () => {
    const bench = new FleetBench();
    await failAfterConfigure(bench);
    const later = await failAfterConfigure(bench);
    bench.fleet.handle(sighted('a'));
    await bench.end({ kind: 'DEFERRED', by: 'HELPER', message: 'later', retryAfterMs: undefined });
    bench.fleet.handle(sighted('a'));
    expect(bench.runs.last.task.incompleteRun).toBe(later);
  });

  it('has no incomplete run once a later run restarts it', async () => {
    const bench = new FleetBench();
    await failAfterConfigure(bench);
    bench.fleet.handle(sighted('a'));
    await bench.end(provisioned);
    bench.fleet.handle(sighted('a', 2));
    expect(bench.runs.last.task.incompleteRun).toBeUndefined();
    await bench.end(provisioned);
    expect(messages(bench).at(-1)).toBe('');
  });

  it('has no incomplete run once it restarts by itself', async () => {
    const bench = new FleetBench();
    const runId = await failAfterConfigure(bench);
    bench.fleet.handle(cameUp('a', 2, runId));
    bench.fleet.handle(sighted('a', 3));
    expect(bench.runs.last.task.incompleteRun).toBeUndefined();
  });

  it('keeps the incomplete run if a snapshot replays a report from an earlier boot', async () => {
    const bench = new FleetBench();
    bench.fleet.handle(sighted('a'));
    await bench.end(provisioned);
    bench.fleet.handle(cameUp('a', 2, bench.runs.last.runId));
    const runId = await failAfterConfigure(bench, 3);
    bench.fleet.handle(cameUp('a', 2, bench.runs.all[0]?.runId));
    bench.fleet.handle(sighted('a', 3));
    expect(bench.runs.last.task.incompleteRun).toBe(runId);
  });

  it('reports the incomplete run even if the next run is confirmed before it ends', async () => {
    const bench = new FleetBench();
    const runId = await failAfterConfigure(bench);
    bench.fleet.handle(sighted('a'));
    bench.fleet.handle(cameUp('a', 2, bench.runs.last.runId));
    await bench.end(provisioned);
    expect(messages(bench).at(-1)).toContain(runId);
  });

  it('keeps a run with an unsettled restart only while it stays in the same boot', async () => {
    for (const bootNumber of [1, 2]) {
      const bench = new FleetBench();
      bench.fleet.handle(sighted('a'));
      const { runId } = bench.runs.last;
      await bench.end(restartUnsettled, undefined, 'CONFIGURED');
      await bench.clock.advance(intervalMs);
      bench.fleet.handle(sighted('a', bootNumber));
      expect(bench.runs.last.task.incompleteRun).toBe(bootNumber === 1 ? runId : undefined);
    }
  });
});

describe('an incomplete run', () => {
  it('expires after two hours', async () => {
    const clock = new FakeClock();
    const counters = new Counters(clock);
    const run = { runId: newRunId(), certain: true };
    counters.recordIncompleteRun(a, run);
    await clock.advance(2 * 3_600_000 - 1);
    expect(counters.incompleteRun(a, boot(1))).toEqual(run);
    await clock.advance(1);
    expect(counters.incompleteRun(a, boot(1))).toBeUndefined();
  });
});

import { describe, expect, it } from 'vitest';
import {
  failure,
  intervalMs,
  provisioned,
  SchedulerHarness,
} from '../../../../test/support/harnesses/scheduler-harness.ts';
import { provisionedEvent, sighted } from '../../../../test/support/node-events.ts';

const restartUnsettled = { kind: 'PROVISIONED', unsettled: true } as const;

async function failAfterConfigure(harness: SchedulerHarness, bootNumber = 1) {
  harness.intake.handle(sighted('a', bootNumber));
  const { runId } = harness.runs.last;
  await harness.end(failure('RPC_FAILED'), undefined, 'CONFIGURED');
  return runId;
}

/** The messages of the runs that have finished, in order. */
function messages(harness: SchedulerHarness): string[] {
  return harness.sink.of('RUN_FINISHED').map(({ message }) => message);
}

describe('a node that a run configured and could not restart', () => {
  it('passes the incomplete run to the next run, whose message names it', async () => {
    const harness = new SchedulerHarness();
    const runId = await failAfterConfigure(harness);
    harness.intake.handle(sighted('a'));
    expect(harness.runs.last.task.incompleteRun).toBe(runId);
    await harness.end(provisioned);
    expect(messages(harness).at(-1)).toBe(`run ${runId} had configured it and could not restart it`);
  });

  it('keeps the incomplete run after a reboot into provisioning mode', async () => {
    const harness = new SchedulerHarness();
    const runId = await failAfterConfigure(harness);
    harness.intake.handle(sighted('a', 2));
    expect(harness.runs.last.task.incompleteRun).toBe(runId);
  });

  it('is reported as perhaps configured if the result of Configure is unknown', async () => {
    const harness = new SchedulerHarness();
    harness.intake.handle(sighted('a'));
    const { runId } = harness.runs.last;
    await harness.end(failure('RPC_FAILED'), undefined, 'PERHAPS_CONFIGURED');
    harness.intake.handle(sighted('a'));
    await harness.end(restartUnsettled);
    expect(messages(harness).at(-1)).toBe(
      `the restart is not settled: check that the node confirms the run; run ${runId} had perhaps configured it and could not restart it`,
    );
  });

  it('keeps the latest incomplete run across deferred runs', async () => {
    const harness = new SchedulerHarness();
    await failAfterConfigure(harness);
    const later = await failAfterConfigure(harness);
    harness.intake.handle(sighted('a'));
    await harness.end({
      kind: 'DEFERRED',
      cause: 'HELPER_DEFERRED',
      message: 'later',
      retryAfterMs: undefined,
    });
    harness.intake.handle(sighted('a'));
    expect(harness.runs.last.task.incompleteRun).toBe(later);
  });

  it('has no incomplete run once a later run restarts it', async () => {
    const harness = new SchedulerHarness();
    await failAfterConfigure(harness);
    harness.intake.handle(sighted('a'));
    await harness.end(provisioned);
    harness.intake.handle(sighted('a', 2));
    expect(harness.runs.last.task.incompleteRun).toBeUndefined();
    await harness.end(provisioned);
    expect(messages(harness).at(-1)).toBe('');
  });

  it('has no incomplete run once it restarts by itself', async () => {
    const harness = new SchedulerHarness();
    const runId = await failAfterConfigure(harness);
    harness.intake.handle(provisionedEvent('a', 2, runId));
    harness.intake.handle(sighted('a', 3));
    expect(harness.runs.last.task.incompleteRun).toBeUndefined();
  });

  it('keeps the incomplete run if a snapshot replays a report from an earlier boot', async () => {
    const harness = new SchedulerHarness();
    harness.intake.handle(sighted('a'));
    await harness.end(provisioned);
    harness.intake.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    const runId = await failAfterConfigure(harness, 3);
    harness.intake.handle(provisionedEvent('a', 2, harness.runs.all[0]?.runId));
    harness.intake.handle(sighted('a', 3));
    expect(harness.runs.last.task.incompleteRun).toBe(runId);
  });

  it('reports the incomplete run even if the next run is confirmed before it ends', async () => {
    const harness = new SchedulerHarness();
    const runId = await failAfterConfigure(harness);
    harness.intake.handle(sighted('a'));
    harness.intake.handle(provisionedEvent('a', 2, harness.runs.last.runId));
    await harness.end(provisioned);
    expect(messages(harness).at(-1)).toContain(runId);
  });

  it('keeps a run with an unsettled restart only while it stays in the same boot', async () => {
    for (const bootNumber of [1, 2]) {
      const harness = new SchedulerHarness();
      harness.intake.handle(sighted('a'));
      const { runId } = harness.runs.last;
      await harness.end(restartUnsettled, undefined, 'CONFIGURED');
      await harness.clock.advance(intervalMs);
      harness.intake.handle(sighted('a', bootNumber));
      expect(harness.runs.last.task.incompleteRun).toBe(bootNumber === 1 ? runId : undefined);
    }
  });
});

describe('an incomplete run', () => {
  it.each([-1, 0])('expires after two hours (%i ms)', async (offsetMs) => {
    const harness = new SchedulerHarness();
    const runId = await failAfterConfigure(harness);
    await harness.clock.advance(2 * 3_600_000 + offsetMs);
    harness.intake.handle(sighted('a'));
    expect(harness.runs.last.task.incompleteRun).toBe(offsetMs < 0 ? runId : undefined);
  });
});

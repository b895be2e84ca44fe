import { describe, expect, it } from 'vitest';
import {
  dropped,
  type Fault,
  refused,
  status,
  timedOut,
} from '../../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness, upgradeHarness } from '../../../../../test/support/harnesses/run-harness.ts';
import type { Interruption } from '../../../model/outcome.ts';

const done: Fault = { kind: 'LOSE_REPLY', failure: dropped };
const undone: Fault = { kind: 'FAIL', failure: dropped };
const unanswered: Fault = { kind: 'FAIL', failure: refused };
const hang: Fault = { kind: 'HANG' };
const always = (fault: Fault): Fault[] => Array.from({ length: 20 }, () => fault);

const graceMs = 20_000;

function shutdownHarness(shutdown: Fault, asked: readonly Fault[] = [], runTimeoutMs = 600_000): RunHarness {
  const harness = new RunHarness({ runTimeoutMs });
  harness.helper.replies({ shutdown: true, msg: 'retired' });
  harness.node.fault('shutdown', shutdown);
  harness.node.fault('getRunStatus', ...asked);
  return harness;
}

const causes = ['PAUSED', 'RELEASED', 'STOPPING'] satisfies Interruption[];

describe('a run that is interrupted while the reply to Shutdown is lost', () => {
  it.each([...causes, 'SUPERSEDED'] satisfies Interruption[])(
    'queries once and ends SHUT_DOWN if the call was accepted: %s',
    async (cause) => {
      const harness = shutdownHarness(done);
      const { outcome, durationMs } = await harness.runAnd('shutdown', (run) => run.interrupt(cause));
      expect(outcome).toEqual({ kind: 'SHUT_DOWN', message: 'retired' });
      expect(harness.node.count('getRunStatus')).toBe(1);
      expect(durationMs).toBe(0);
    },
  );

  it.each(causes)('queries once and does not retry if the call was not accepted: %s', async (cause) => {
    const harness = shutdownHarness(undone);
    const { outcome } = await harness.runAnd('shutdown', (run) => run.interrupt(cause));
    expect(outcome).toEqual({ kind: 'CANCELLED', cause });
    expect(harness.node.count('shutdown')).toBe(1);
    expect(harness.node.count('getRunStatus')).toBe(1);
    expect(harness.sink.of('STEP_FAILED')).toMatchObject([{ step: 'SHUTDOWN', willRetry: false }]);
  });

  it('is cancelled by a pause even if the error was not retryable', async () => {
    const failure = status('PERMISSION_DENIED', { message: 'by a proxy' });
    const harness = shutdownHarness({ kind: 'FAIL', failure });
    const { outcome } = await harness.runAnd('shutdown', (run) => run.interrupt('PAUSED'));
    expect(outcome).toEqual({ kind: 'CANCELLED', cause: 'PAUSED' });
  });

  it('also reconciles the call after the run timeout', async () => {
    const accepted = shutdownHarness({ kind: 'HANG', done: true }, [], 5_000);
    expect((await accepted.run()).outcome.kind).toBe('SHUT_DOWN');
    const lost = shutdownHarness(hang, [], 5_000);
    const { outcome, durationMs } = await lost.run();
    expect(outcome).toMatchObject({ kind: 'FAILED', reason: 'RUN_TIMEOUT' });
    expect(durationMs).toBe(10_000);
  });

  it('queries immediately if it was in backoff', async () => {
    const harness = shutdownHarness(done);
    const run = harness.start();
    await harness.clock.advance(100);
    run.interrupt('PAUSED');
    expect(await harness.finish(run)).toMatchObject({ outcome: { kind: 'SHUT_DOWN' }, durationMs: 100 });
  });

  it('waits for a status query that is in progress', async () => {
    const harness = shutdownHarness(done);
    const { outcome } = await harness.runAnd('getRunStatus', (run) => run.interrupt('PAUSED'));
    expect(outcome.kind).toBe('SHUT_DOWN');
    expect(harness.node.count('getRunStatus')).toBe(1);
  });

  it('ends SHUT_DOWN within one RPC timeout if its only query fails', async () => {
    for (const fault of [unanswered, hang, undone]) {
      const harness = shutdownHarness(done, always(fault));
      const { outcome, durationMs } = await harness.runAnd('shutdown', (run) => run.interrupt('PAUSED'));
      expect(outcome.kind).toBe('SHUT_DOWN');
      expect(harness.node.count('getRunStatus')).toBe(1);
      expect(durationMs).toBeLessThanOrEqual(10_000);
    }
  });

  it('is SUPERSEDED after a new boot is sighted, whether or not that boot answers', async () => {
    const rebooted = shutdownHarness(done);
    const { outcome } = await rebooted.runAnd('shutdown', (run) => {
      run.interrupt('SUPERSEDED');
      rebooted.node.onCall = ({ rpc }) => {
        if (rpc === 'getRunStatus') rebooted.node.reboot();
      };
    });
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });

    const gone = shutdownHarness(done, always(unanswered));
    const second = await gone.runAnd('shutdown', (run) => run.interrupt('SUPERSEDED'));
    expect(second.outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });

  it('is SUPERSEDED if another provisioner has taken the node over', async () => {
    const stale: Fault = { kind: 'FAIL', failure: status('ABORTED', { reason: 'STALE_FENCE' }) };
    const harness = shutdownHarness(done, [stale]);
    const { outcome } = await harness.runAnd('shutdown', (run) => run.interrupt('PAUSED'));
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
  });

  it('does not query if the call was never sent', async () => {
    const harness = shutdownHarness(unanswered);
    const { outcome } = await harness.runAnd('shutdown', (run) => run.interrupt('PAUSED'));
    expect(outcome.kind).toBe('CANCELLED');
    expect(harness.node.count('getRunStatus')).toBe(0);
  });
});

describe('a run that is calling Shutdown when the service stops', () => {
  const stopping = async (harness: RunHarness, ms: number) => {
    const run = harness.start();
    await harness.clock.advance(1_000);
    const at = harness.clock.monotonic();
    run.interrupt('STOPPING');
    run.shortenDeadlines(ms);
    const { outcome } = await harness.finish(run);
    return { outcome, tookMs: harness.clock.monotonic() - at };
  };

  it('reconciles the call within the grace period', async () => {
    const harness = shutdownHarness({ kind: 'HANG', done: true });
    const { outcome, tookMs } = await stopping(harness, 4_000);
    expect(outcome.kind).toBe('SHUT_DOWN');
    expect(harness.node.count('getRunStatus')).toBe(1);
    expect(tookMs).toBeLessThan(4_000);
  });

  it('is CANCELLED within the grace period if the call had no effect', async () => {
    const harness = shutdownHarness(hang);
    const { outcome, tookMs } = await stopping(harness, 4_000);
    expect(outcome).toEqual({ kind: 'CANCELLED', cause: 'STOPPING' });
    expect(tookMs).toBeLessThan(4_000);
  });

  it('ends SHUT_DOWN within the grace period if the node does not answer', async () => {
    for (const ms of [0, 100, 4_000, graceMs]) {
      const harness = shutdownHarness(hang, always({ kind: 'FAIL', failure: timedOut }));
      const { outcome, tookMs } = await stopping(harness, ms);
      expect(outcome.kind).toBe('SHUT_DOWN');
      expect(tookMs).toBeLessThanOrEqual(Math.max(ms, 100));
    }
  });
});

function faultyUpgrade(update: Fault, asked: readonly Fault[] = []): RunHarness {
  const harness = upgradeHarness();
  harness.node.fault('updateRelease', update);
  harness.node.fault('getRunStatus', ...asked);
  return harness;
}

const upgraded = { kind: 'UPGRADED', from: '1.0.0', to: '2.0.0' };

describe('a run that is interrupted while the reply to UpdateRelease is lost', () => {
  it.each([...causes, 'SUPERSEDED'] satisfies Interruption[])(
    'queries once and ends UPGRADED if the call was accepted: %s',
    async (cause) => {
      const harness = faultyUpgrade(done);
      const { outcome } = await harness.runAnd('updateRelease', (run) => run.interrupt(cause));
      expect(outcome).toEqual(upgraded);
      expect(harness.node.count('getRunStatus')).toBe(1);
    },
  );

  it('ends UPGRADED if the node is still upgrading', async () => {
    const harness = faultyUpgrade(undone);
    const { outcome } = await harness.runAnd('updateRelease', (run) => {
      harness.node.records.set(run.runId, { stage: 'UPGRADING', configurationDigest: '' });
      run.interrupt('PAUSED');
    });
    expect(outcome).toEqual(upgraded);
    expect(harness.node.count('updateRelease')).toBe(1);
  });

  it.each(causes)('does not retry if the call was not accepted: %s', async (cause) => {
    const harness = faultyUpgrade(undone);
    const { outcome } = await harness.runAnd('updateRelease', (run) => run.interrupt(cause));
    expect(outcome).toEqual({ kind: 'CANCELLED', cause });
    expect(harness.node.count('updateRelease')).toBe(1);
    expect(harness.node.count('configure')).toBe(0);
  });

  it('ends UPGRADED if the node has rebooted or no longer answers', async () => {
    for (const [cause, expected] of [
      ['SUPERSEDED', upgraded],
      ['PAUSED', { ...upgraded, unsettled: true }],
    ] as const) {
      const harness = faultyUpgrade(done, always(unanswered));
      const { outcome } = await harness.runAnd('updateRelease', (run) => run.interrupt(cause));
      expect(outcome).toEqual(expected);
      expect(harness.node.count('getRunStatus')).toBe(1);
    }
  });

  it('ends within the grace period when the service stops', async () => {
    const harness = faultyUpgrade({ kind: 'HANG', done: true });
    const run = harness.start();
    await harness.clock.advance(1_000);
    const at = harness.clock.monotonic();
    run.interrupt('STOPPING');
    run.shortenDeadlines(graceMs);
    expect((await harness.finish(run)).outcome).toEqual(upgraded);
    expect(harness.clock.monotonic() - at).toBeLessThan(graceMs);
  });
});

describe('a node that reports an upgrade in progress', () => {
  it('counts as upgraded, unsettled, if the retry cannot reach it', async () => {
    const harness = faultyUpgrade(undone);
    harness.node.fault('updateRelease', unanswered);
    const { outcome } = await harness.runAnd('updateRelease', (run) => {
      harness.node.records.set(run.runId, { stage: 'UPGRADING', configurationDigest: '' });
      harness.node.fault('getRunStatus', { kind: 'NONE' }, ...always(unanswered));
    });
    expect(outcome).toEqual({ ...upgraded, unsettled: true });
  });
});

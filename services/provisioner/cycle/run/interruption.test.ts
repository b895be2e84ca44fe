import { describe, expect, it } from 'vitest';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import { dropped, refused, timedOut } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import type { Interruption } from '../../model/outcome.ts';

const fail = { kind: 'FAIL', failure: dropped } as const;
const hang = { kind: 'HANG' } as const;

it.each([
  { during: 'getInventory', outcome: { kind: 'CANCELLED', cause: 'NO_LEASE' } },
  { during: 'configure', outcome: { kind: 'PROVISIONED' } },
] as const)(
  'a run ends as $outcome.kind if the lease lapses unnoticed in $during',
  async ({ during, outcome }) => {
    let hasLease = true;
    const harness = new RunHarness({ hasLease: () => hasLease });
    const result = await harness.runAnd(during, () => {
      hasLease = false;
    });
    expect(result.outcome).toMatchObject(outcome);
  },
);

describe('an interruption', () => {
  it('ends the run without a call if it comes before the first one', async () => {
    const harness = new RunHarness();
    const run = harness.start();
    run.interrupt('PAUSED');
    expect((await harness.finish(run)).outcome).toEqual({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(harness.node.calls).toEqual([]);
  });

  it.each(['PAUSED', 'RELEASED', 'STOPPING'] satisfies Interruption[])(
    'cancels the run with cause %s',
    async (cause) => {
      const harness = new RunHarness();
      const { outcome } = await harness.runAnd('getInventory', (run) => run.interrupt(cause));
      expect(outcome).toEqual({ kind: 'CANCELLED', cause });
    },
  );

  it('supersedes the run if another boot was sighted', async () => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd('getInventory', (run) => run.interrupt('SUPERSEDED'));
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });

  it.each(['identify', 'getInventory'] as const)('aborts %s, which has no side effects', async (rpc) => {
    const harness = new RunHarness();
    harness.node.fault(rpc, hang);
    const run = harness.start();
    await harness.clock.advance(500);
    run.interrupt('STOPPING');
    const { outcome, durationMs } = await harness.finish(run);
    expect(outcome).toEqual({ kind: 'CANCELLED', cause: 'STOPPING' });
    expect(durationMs).toBe(500);
    expect(harness.sink.of('STEP_FAILED')).toEqual([]);
  });

  it('ends the backoff early', async () => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', fail);
    const run = harness.start();
    await harness.clock.advance(200);
    run.interrupt('PAUSED');
    expect((await harness.finish(run)).durationMs).toBe(200);
    expect(harness.node.count('getInventory')).toBe(1);
  });

  it('stops the helper', async () => {
    const harness = new RunHarness();
    harness.helper.answer = (signal) =>
      new Promise((_, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason));
      });
    const run = harness.start();
    await harness.clock.advance(1_000);
    run.interrupt('PAUSED');
    expect((await harness.finish(run)).outcome).toEqual({ kind: 'CANCELLED', cause: 'PAUSED' });
  });

  it('prevents Configure if it comes during the helper call', async () => {
    const harness = new RunHarness();
    const run = harness.start();
    harness.helper.answer = async () => {
      run.interrupt('PAUSED');
      return helperReply();
    };
    expect((await harness.finish(run)).outcome).toEqual({ kind: 'CANCELLED', cause: 'PAUSED' });
    expect(harness.node.count('configure')).toBe(0);
  });

  it('waits for the reply to Shutdown, but prevents a retry', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true, msg: 'retired' });
    const { outcome } = await harness.runAnd('shutdown', (run) => run.interrupt('PAUSED'));
    expect(outcome.kind).toBe('SHUT_DOWN');

    const other = new RunHarness();
    other.helper.replies({ shutdown: true, msg: 'retired' });
    other.node.fault('shutdown', { kind: 'FAIL', failure: refused });
    const second = await other.runAnd('shutdown', (run) => run.interrupt('PAUSED'));
    expect(second).toMatchObject({ outcome: { kind: 'CANCELLED', cause: 'PAUSED' }, durationMs: 0 });
    expect(other.node.count('shutdown')).toBe(1);
  });

  it.each(['configure', 'restart', 'getRunStatus'] as const)(
    'is ignored at %s: the node is configured and restarted',
    async (rpc) => {
      const harness = new RunHarness();
      harness.node.fault('configure', fail);
      harness.node.fault('restart', fail);
      const { outcome } = await harness.runAnd(rpc, (run) => {
        for (const cause of ['PAUSED', 'SUPERSEDED', 'RELEASED', 'STOPPING'] as const) run.interrupt(cause);
      });
      expect(outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
      expect(harness.node.restarts).toBe(1);
    },
  );

  it('does not shorten the backoff if it is ignored', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', fail, fail);
    const run = harness.start();
    await harness.clock.advance(100);
    run.interrupt('PAUSED');
    expect((await harness.finish(run)).durationMs).toBe(1_500);
  });
});

describe('run_timeout', () => {
  it('ends a run that takes too long', async () => {
    const harness = new RunHarness({ runTimeoutMs: 15_000 });
    harness.node.fault('getInventory', hang, hang, hang);
    const { outcome, durationMs } = await harness.run();
    expect(outcome).toEqual({
      kind: 'FAILED',
      reason: 'RUN_TIMEOUT',
      message: 'the run took longer than 15s',
    });
    expect(durationMs).toBe(15_000);
  });

  it('does not count the wait for a helper slot', async () => {
    const harness = new RunHarness({ runTimeoutMs: 15_000 });
    harness.helper.answer = async (_signal, options) => {
      await new Promise<void>((resolve) => harness.clock.setTimer(300_000, resolve));
      options.onStart?.();
      await new Promise<void>((resolve) => harness.clock.setTimer(10_000, resolve));
      return helperReply();
    };
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  });

  it("counts the helper's running time", async () => {
    const harness = new RunHarness({ runTimeoutMs: 5_000 });
    harness.helper.answer = (signal, options) => {
      options.onStart?.();
      return new Promise((_, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason));
      });
    };
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'RUN_TIMEOUT' });
  });

  it('does not end a run past its point of no return', async () => {
    const harness = new RunHarness({ runTimeoutMs: 15_000 });
    harness.node.fault('configure', hang, hang, hang);
    const { outcome, durationMs } = await harness.run();
    expect(outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(durationMs).toBeGreaterThan(30_000);
  });
});

describe('a confirmation from the node', () => {
  it('ends a run that waits for Restart', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', { kind: 'HANG', done: true });
    const run = harness.start();
    await harness.clock.advance(3_000);
    run.settle();
    const { outcome, durationMs } = await harness.finish(run);
    expect(outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(durationMs).toBe(3_000);
  });

  it('ends a run between attempts of Restart', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', fail);
    harness.node.fault('getRunStatus', hang);
    const run = harness.start();
    await harness.clock.advance(2_000);
    run.settle();
    expect((await harness.finish(run)).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
  });

  it('ends a run that waits for Configure', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', { kind: 'HANG', done: true });
    const run = harness.start();
    await harness.clock.advance(3_000);
    run.settle();
    expect((await harness.finish(run)).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
  });

  it.each(['configure', 'restart'] as const)(
    'ends a run that inspects the new boot after a reboot at %s',
    async (rpc) => {
      const harness = new RunHarness();
      harness.node.onCall = (call) => {
        if (call.rpc !== rpc) return;
        harness.node.reboot();
        harness.node.fault('identify', hang);
      };
      const run = harness.start();
      await harness.clock.advance(1_000);
      run.settle();
      expect((await harness.finish(run)).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    },
  );

  it('is ignored before Configure', async () => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd('getInventory', (run) => run.settle());
    expect(outcome.kind).toBe('PROVISIONED');
    expect(harness.node.restarts).toBe(1);
  });
});

describe('a run during service shutdown', () => {
  const graceMs = 20_000;

  it('attempts Restart within the grace period even if Configure hangs', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', { kind: 'HANG', done: true });
    harness.node.fault('getRunStatus', hang);
    const run = harness.start();
    await harness.clock.advance(1_000);
    const at = harness.clock.monotonic();
    run.shortenDeadlines(graceMs);
    run.interrupt('STOPPING');
    expect((await harness.finish(run)).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.restarts).toBe(1);
    expect(harness.clock.monotonic() - at).toBeLessThan(graceMs);
  });

  it('ends within the grace period if the node does not answer', async () => {
    for (const rpc of ['configure', 'restart'] as const) {
      const harness = new RunHarness();
      harness.node.fault(rpc, ...Array.from({ length: 9 }, () => hang));
      harness.node.fault('getRunStatus', ...Array.from({ length: 9 }, () => hang));
      const run = harness.start();
      await harness.clock.advance(1_000);
      const at = harness.clock.monotonic();
      run.shortenDeadlines(graceMs);
      const { outcome } = await harness.finish(run);
      expect(outcome).toMatchObject(
        rpc === 'configure'
          ? { kind: 'FAILED', reason: 'RPC_FAILED' }
          : { kind: 'PROVISIONED', unsettled: true },
      );
      expect(harness.clock.monotonic() - at).toBeLessThan(graceMs);
    }
  });

  it('retries immediately instead of finishing the backoff', async () => {
    const harness = new RunHarness();
    const down = { kind: 'FAIL', failure: refused } as const;
    harness.node.fault('restart', down, down);
    const run = harness.start();
    await harness.clock.advance(700);
    run.shortenDeadlines(graceMs);
    expect((await harness.finish(run)).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.restarts).toBe(1);
    expect(harness.clock.monotonic()).toBeLessThan(1_000);
  });

  it('attempts Restart even if no time is left', async () => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd('configure', (run) => run.shortenDeadlines(0));
    expect(outcome.kind).toBe('PROVISIONED');
    expect(harness.node.restarts).toBe(1);
  });

  it('completes normally if the grace period is long', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', { kind: 'FAIL', failure: timedOut });
    const { outcome } = await harness.runAnd('configure', (run) => run.shortenDeadlines(3_600_000));
    expect(outcome.kind).toBe('PROVISIONED');
  });
});

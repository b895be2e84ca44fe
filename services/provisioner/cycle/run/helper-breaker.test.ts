// Tests how a run interacts with the helper's circuit breaker.

import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import { status } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { HelperError } from '../../model/helper.ts';

const failure = { kind: 'FAILED', reason: 'HELPER_EXIT', message: 'exit code 3' } as const;
const cancelledByBreaker = { kind: 'CANCELLED', cause: 'BREAKER' };

/** Opens the breaker by recording failures of other runs. */
function open({ breaker }: RunHarness): void {
  for (let time = 0; breaker.status.open === undefined; time++) {
    if (time > 100) throw new Error('it does not open');
    breaker.failed(newRunId(), failure);
  }
}

function failing(harness: RunHarness): void {
  harness.helper.answer = async () => {
    throw new HelperError(failure.reason, failure.message);
  };
}

describe('a run whose helper fails', () => {
  it("fails if the breaker's limit is not reached", async () => {
    const harness = new RunHarness({ breakerLimit: 2 });
    failing(harness);
    expect((await harness.run()).outcome).toEqual(failure);
    expect(harness.breaker.status).toMatchObject({ failuresInRow: 1, open: undefined });
  });

  it('is cancelled if it opens the breaker, and still reports the step failure', async () => {
    const harness = new RunHarness({ breakerLimit: 1 });
    failing(harness);
    expect(await harness.run()).toMatchObject({ outcome: cancelledByBreaker, lastStep: 'HELPER' });
    expect(harness.steps.at(-1)).toBe('HELPER HELPER_EXIT');
    expect(harness.sink.types.slice(-2)).toEqual(['STEP_FAILED', 'BREAKER_OPENED']);
  });

  it('is cancelled with the probe flag if it was the probe', async () => {
    const harness = new RunHarness({ breakerLimit: 1 });
    open(harness);
    await harness.clock.advance(1_000);
    failing(harness);
    const run = harness.start();
    harness.breaker.started(run.runId);
    expect((await harness.finish(run)).outcome).toEqual({ ...cancelledByBreaker, probe: true });
  });

  it('does not count as a helper failure if it was interrupted', async () => {
    const harness = new RunHarness();
    harness.helper.answer = (signal) =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    const run = harness.start();
    await harness.clock.advance(1_000);
    run.interrupt('STOPPING');
    await harness.finish(run);
    expect(harness.breaker.status.failuresInRow).toBe(0);
  });
});

describe('a usable reply', () => {
  it.each([{}, { defer: true }, { shutdown: true }, { configuration: new Map() }])(
    'closes the breaker regardless of its content: %o',
    async (reply) => {
      const harness = new RunHarness({ breakerLimit: 1 });
      open(harness);
      await harness.clock.advance(1_000);
      harness.helper.replies(reply);
      const run = harness.start();
      harness.breaker.started(run.runId);
      const { outcome } = await harness.finish(run);
      expect(outcome).not.toEqual(cancelledByBreaker);
      expect(harness.breaker.status).toMatchObject({ failuresInRow: 0, open: undefined });
    },
  );
});

describe('a run interrupted by the breaker', () => {
  it.each(['identify', 'getInventory'] as const)('stops at %s', async (rpc) => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd(rpc, (run) => run.interrupt('BREAKER'));
    expect(outcome).toEqual(cancelledByBreaker);
    expect(harness.helper.inputs).toEqual([]);
  });

  it('stops while waiting for the helper', async () => {
    const harness = new RunHarness();
    harness.helper.answer = (signal) =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    const run = harness.start();
    await harness.clock.advance(1_000);
    run.interrupt('BREAKER');
    expect((await harness.finish(run)).outcome).toEqual(cancelledByBreaker);
    expect(harness.breaker.status.failuresInRow).toBe(0);
  });

  it("continues if it already has the helper's reply", async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true });
    harness.node.fault('shutdown', { kind: 'FAIL', failure: status('UNAVAILABLE', {}) });
    const { outcome } = await harness.runAnd('shutdown', (run) => run.interrupt('BREAKER'));
    expect(outcome.kind).toBe('SHUT_DOWN');
  });

  it('continues past its point of no return', async () => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd('configure', (run) => run.interrupt('BREAKER'));
    expect(outcome.kind).toBe('PROVISIONED');
  });

  it('can still be stopped for another reason', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true });
    harness.node.fault('shutdown', { kind: 'FAIL', failure: status('UNAVAILABLE', {}) });
    const { outcome } = await harness.runAnd('shutdown', (run) => {
      run.interrupt('BREAKER');
      run.interrupt('PAUSED');
    });
    expect(outcome).toEqual({ kind: 'CANCELLED', cause: 'PAUSED' });
  });
});

describe('a run that starts over while the breaker is open', () => {
  const keyChanged = {
    kind: 'FAIL',
    failure: status('FAILED_PRECONDITION', { reason: 'KEY_CHANGED' }),
  } as const;

  it('does not call the helper again', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', keyChanged);
    const { outcome } = await harness.runAnd('configure', () => open(harness));
    expect(outcome).toEqual(cancelledByBreaker);
    expect(harness.helper.inputs).toHaveLength(1);
  });

  it('can be interrupted during its second helper call', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', keyChanged);
    const run = harness.start();
    harness.helper.answer = async (signal) => {
      if (harness.helper.inputs.length === 1) return helperReply();
      return await new Promise((_, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason));
        run.interrupt('BREAKER');
      });
    };
    expect((await harness.finish(run)).outcome).toEqual(cancelledByBreaker);
    expect(harness.helper.inputs).toHaveLength(2);
  });
});

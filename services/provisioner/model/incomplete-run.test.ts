import { describe, expect, it } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { dropped, type Fault, refused, status } from '../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../test/support/harnesses/run-harness.ts';
import { incompleteStateOf } from './incomplete-run.ts';

const done: Fault = { kind: 'LOSE_REPLY', failure: dropped };
const unanswered: Fault = { kind: 'FAIL', failure: refused };
const always = (fault: Fault): Fault[] => Array.from({ length: 20 }, () => fault);
const refusal = (reason: string): Fault => ({
  kind: 'FAIL',
  failure: status('FAILED_PRECONDITION', { reason, message: 'no' }),
});

describe('a run that configures its node but does not see it restart', () => {
  it('is incomplete if Restart never reached the node', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', ...always(unanswered));
    expect(await harness.run()).toMatchObject({
      outcome: {
        kind: 'FAILED',
        reason: 'RPC_FAILED',
        message: 'configured, but not restarted: UNAVAILABLE: No connection established',
      },
      incomplete: 'CONFIGURED',
    });
  });

  it('is incomplete if the node refuses to restart', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', refusal('PROVISIONING_ENABLED'));
    expect(await harness.run()).toMatchObject({
      outcome: {
        reason: 'PROVISIONING_ENABLED',
        message: expect.stringMatching(/^configured, but not restarted: /),
      },
      incomplete: 'CONFIGURED',
    });
  });

  it('is incomplete if another site locks the node', async () => {
    const harness = new RunHarness();
    const locked = status('ABORTED', { reason: 'LOCKED', retryAfterMs: 110_000 });
    harness.node.fault('restart', ...always({ kind: 'FAIL', failure: locked }));
    expect(await harness.run()).toMatchObject({
      outcome: { kind: 'FAILED', reason: 'RPC_FAILED', message: expect.stringContaining('configured, but') },
      incomplete: 'CONFIGURED',
      fetched: undefined,
    });
  });

  it('is incomplete if the node is about to stop', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', refusal('STOPPING'));
    expect(await harness.run()).toMatchObject({
      outcome: {
        kind: 'DEFERRED',
        cause: 'NODE_DEFERRED',
        message: expect.stringContaining('configured, but'),
      },
      incomplete: 'CONFIGURED',
    });
  });

  it('is incomplete if another provisioner has taken the node over', async () => {
    const harness = new RunHarness();
    const result = await harness.runAnd('restart', () => {
      harness.node.fence = { value: 2n ** 60n, runId: undefined, idleSeconds: '60' };
    });
    expect(result).toMatchObject({
      outcome: { kind: 'SUPERSEDED', by: 'FENCE', message: expect.stringContaining('configured, but') },
      incomplete: 'CONFIGURED',
      fetched: undefined,
    });
  });

  it('is incomplete if the node rebooted before Restart', async () => {
    const harness = new RunHarness();
    const result = await harness.runAnd('restart', () => harness.node.reboot({ configured: false }));
    expect(result).toMatchObject({
      outcome: { kind: 'SUPERSEDED', by: 'BOOT', message: 'the node has rebooted' },
      incomplete: 'CONFIGURED',
    });
  });

  it('is incomplete if the result of Restart is unknown', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done);
    harness.node.fault('getRunStatus', ...always(unanswered));
    expect(await harness.run()).toMatchObject({
      outcome: { kind: 'PROVISIONED', unsettled: true },
      incomplete: 'CONFIGURED',
    });
  });

  it('is PERHAPS_CONFIGURED if the result of Configure is unknown', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', done);
    harness.node.fault('getRunStatus', ...always(unanswered));
    expect(await harness.run()).toMatchObject({
      outcome: {
        kind: 'FAILED',
        reason: 'RPC_FAILED',
        message: 'perhaps configured, and not restarted: UNAVAILABLE: Connection dropped',
      },
      incomplete: 'PERHAPS_CONFIGURED',
    });
  });

  it('is incomplete after an internal error', async () => {
    const harness = new RunHarness();
    const result = await harness.runAnd('restart', () => {
      throw new Error('a bug');
    });
    expect(result).toMatchObject({
      outcome: { reason: 'RPC_FAILED', message: 'configured, but not restarted: internal error' },
      incomplete: 'CONFIGURED',
    });
  });
});

describe('a run is not incomplete', () => {
  it.each([
    ['is PROVISIONED', () => {}],
    [
      'cannot send Configure',
      (harness: RunHarness) => harness.node.fault('configure', ...always(unanswered)),
    ],
    [
      'is refused at Configure',
      (harness: RunHarness) => harness.node.fault('configure', refusal('ARGUMENT_INVALID')),
    ],
    [
      'fails before Configure',
      (harness: RunHarness) => harness.node.fault('getInventory', ...always(unanswered)),
    ],
  ])('if it %s', async (_name, prepare) => {
    const harness = new RunHarness();
    prepare(harness);
    const { outcome, incomplete } = await harness.run();
    expect(incomplete).toBeUndefined();
    expect('message' in outcome ? outcome.message : '').not.toContain('restarted');
  });

  it('if its node restarted without the configuration', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done);
    harness.node.onCall = ({ rpc }) => {
      if (rpc === 'getRunStatus') harness.node.reboot({ configured: false });
    };
    const { outcome, incomplete } = await harness.run();
    expect(outcome).toMatchObject({ reason: 'RESTARTED_UNCONFIGURED' });
    expect(incomplete).toBeUndefined();
    expect(incompleteStateOf(outcome, 'CONFIGURED')).toBeUndefined();
  });
});

describe('a run after an incomplete run', () => {
  it("logs a warning with the earlier run's ID", async () => {
    const harness = new RunHarness();
    const incompleteRun = newRunId();
    expect((await harness.run({ incompleteRun })).outcome.kind).toBe('PROVISIONED');
    expect(harness.warnings).toEqual([expect.stringContaining(incompleteRun)]);
  });

  it('sends the whole configuration again and restarts the node', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', ...Array.from({ length: 3 }, () => unanswered));
    await harness.run();
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(harness.node.committed).toHaveLength(2);
    expect(harness.node.restarts).toBe(1);
  });
});

describe('a node that restarts by itself after an incomplete run', () => {
  it.each(['configure', 'restart'] as const)('is confirmed if the run failed at %s', async (rpc) => {
    const harness = new RunHarness();
    harness.node.fault(rpc, ...(rpc === 'configure' ? [done] : always(unanswered)));
    harness.node.fault('getRunStatus', ...always(unanswered));
    const { runId, outcome } = await harness.run();
    expect(outcome.kind).toBe('FAILED');
    await harness.clock.advance(100_000);
    const { identity } = harness.node;
    const configurationDigest = harness.node.records.get(runId)?.configurationDigest ?? '';
    harness.confirmations.handleReport({ identity, runId, configurationDigest });
    expect(harness.sink.of('NODE_CONFIRMED')).toEqual([
      {
        type: 'NODE_CONFIRMED',
        identity,
        runId,
        configurationDigest,
        onItsOwnWord: false,
        afterMs: 100_000,
        sent: { certificates: [] },
      },
    ]);
  });
});

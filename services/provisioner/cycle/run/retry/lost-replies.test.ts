import { describe, expect, it } from 'vitest';
import {
  anotherCertificate,
  dropped,
  type FakeRpc,
  type Fault,
  refused,
  status,
  timedOut,
} from '../../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../../test/support/harnesses/run-harness.ts';
import type { CallFailure } from '../../../model/node-agent.ts';

/** Failures that leave a call's result unknown. */
const losses: readonly (readonly [string, CallFailure])[] = [
  ['UNAVAILABLE', dropped],
  ['DEADLINE_EXCEEDED', timedOut],
  ['INTERNAL', status('INTERNAL')],
  ['UNKNOWN', status('UNKNOWN')],
  ['CANCELLED', status('CANCELLED')],
  ['RESOURCE_EXHAUSTED', status('RESOURCE_EXHAUSTED')],
  ['an invalid reply', { kind: 'REPLY_INVALID', message: 'junk' }],
  ['a reply that is too large', { kind: 'REPLY_TOO_LARGE', message: '2 MiB' }],
];

const undone = (failure: CallFailure): Fault => ({ kind: 'FAIL', failure });
const done = (failure: CallFailure): Fault => ({ kind: 'LOSE_REPLY', failure });
const always = (fault: Fault): Fault[] => Array.from({ length: 20 }, () => fault);

/** Applies `change` when the node receives its first GetRunStatus call. */
function onFirstStatusQuery(harness: RunHarness, change: () => void): void {
  let asked = false;
  harness.node.onCall = ({ rpc }) => {
    if (rpc !== 'getRunStatus' || asked) return;
    asked = true;
    change();
  };
}

function shutdownHarness(): RunHarness {
  const harness = new RunHarness();
  harness.helper.replies({ shutdown: true, msg: 'retired' });
  return harness;
}

function rpcs(harness: RunHarness): FakeRpc[] {
  return harness.node.calls.map((call) => call.rpc).slice(2);
}

describe('Configure whose reply was lost', () => {
  it.each(losses)('after the commit, with %s: is not sent again', async (_name, failure) => {
    const harness = new RunHarness();
    harness.node.fault('configure', done(failure));
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(rpcs(harness)).toEqual(['configure', 'getRunStatus', 'restart']);
    expect(harness.node.committed).toHaveLength(1);
  });

  it.each([
    ['UNAVAILABLE', dropped],
    ['DEADLINE_EXCEEDED', timedOut],
    ['INTERNAL', status('INTERNAL')],
  ])('before the commit, with %s: is reconciled, then sent again', async (_name, failure) => {
    const harness = new RunHarness();
    harness.node.fault('configure', undone(failure));
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(rpcs(harness)).toEqual(['configure', 'getRunStatus', 'configure', 'restart']);
    expect(harness.node.committed).toHaveLength(1);
  });

  it.each(['STALE_FENCE', 'LOCKED'])(
    'clears the cached node data if another provisioner owns the node: %s',
    async (reason) => {
      const harness = new RunHarness();
      harness.node.fault('configure', undone(dropped));
      harness.node.fault('getRunStatus', ...always(undone(status('ABORTED', { reason }))));
      const { outcome, fetched } = await harness.run();
      expect(outcome.kind).toBe(reason === 'LOCKED' ? 'FAILED' : 'SUPERSEDED');
      expect(fetched).toBeUndefined();
    },
  );

  it('is sent again without a status query if the connection was never established', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', undone(refused));
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(rpcs(harness)).toEqual(['configure', 'configure', 'restart']);
  });

  it('before the commit, with a non-retryable status: is reconciled and not sent again', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', undone(status('PERMISSION_DENIED', { message: 'by a proxy' })));
    expect((await harness.run()).outcome).toEqual({
      kind: 'FAILED',
      reason: 'RPC_FAILED',
      message: 'PERMISSION_DENIED: by a proxy',
    });
    expect(rpcs(harness)).toEqual(['configure', 'getRunStatus']);
  });

  it('retries the status query until the node answers', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', done(timedOut));
    harness.node.fault('getRunStatus', undone(refused), undone(dropped), undone(timedOut));
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(rpcs(harness).filter((rpc) => rpc === 'configure')).toHaveLength(1);
    expect(harness.sink.of('STEP_FAILED').at(-1)?.message).toContain('GetRunStatus');
  });

  it.each(losses)(
    'with %s: fails the run as RPC_FAILED if the node no longer answers',
    async (_name, failure) => {
      const harness = new RunHarness();
      harness.node.fault('configure', done(failure));
      harness.node.fault('getRunStatus', ...always(undone(refused)));
      expect((await harness.run()).outcome).toMatchObject({
        kind: 'FAILED',
        reason: 'RPC_FAILED',
        message: expect.stringContaining(failure.message),
      });
      expect(harness.node.count('restart')).toBe(0);
    },
  );

  it('fails the run immediately if GetRunStatus is not implemented', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', done(dropped));
    harness.node.fault('getRunStatus', undone(status('UNIMPLEMENTED')));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'RPC_FAILED' });
    expect(harness.node.count('getRunStatus')).toBe(1);
  });

  it('is also reconciled after the last attempt', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', ...Array.from({ length: 4 }, () => undone(dropped)), done(dropped));
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.count('configure')).toBe(5);
    expect(harness.node.count('getRunStatus')).toBe(5);
  });

  it('fails the run if the node committed a different configuration', async () => {
    const harness = new RunHarness();
    harness.node.digestOverride = 'cd'.repeat(32);
    harness.node.fault('configure', done(dropped));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'REPLY_INVALID' });
    expect(harness.node.restarts).toBe(0);
  });

  it('supersedes the run if the node has rebooted into provisioning mode', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', undone(dropped));
    onFirstStatusQuery(harness, () => harness.node.reboot());
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });

  it('ends PROVISIONED if the node has rebooted with the configuration', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', done(dropped));
    onFirstStatusQuery(harness, () => harness.node.reboot());
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(harness.node.restarts).toBe(0);
  });

  it('supersedes the run if another provisioner has taken the node over', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', done(dropped));
    onFirstStatusQuery(harness, () => {
      harness.node.fence = { value: 2n ** 60n, runId: undefined, idleSeconds: '60' };
    });
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
  });
});

describe('Restart whose reply was lost', () => {
  it.each(losses)('after it was accepted, with %s: is not sent again', async (_name, failure) => {
    const harness = new RunHarness();
    harness.node.fault('restart', done(failure));
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(rpcs(harness)).toEqual(['configure', 'restart', 'getRunStatus']);
  });

  it('before it was accepted: is reconciled, then sent again', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', undone(timedOut), undone(dropped));
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(rpcs(harness)).toEqual([
      'configure',
      'restart',
      'getRunStatus',
      'restart',
      'getRunStatus',
      'restart',
    ]);
    expect(harness.node.restarts).toBe(1);
  });

  it('ends PROVISIONED if the node has restarted with the configuration', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done(dropped));
    onFirstStatusQuery(harness, () => harness.node.reboot());
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
  });

  it('fails if the node has restarted into provisioning mode', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done(dropped));
    onFirstStatusQuery(harness, () => harness.node.reboot({ configured: false }));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'RESTARTED_UNCONFIGURED' });
  });

  it('ends PROVISIONED if a new boot answers once and then becomes unreachable', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done(dropped));
    onFirstStatusQuery(harness, () => {
      harness.node.reboot();
      harness.node.fault('identify', undone(refused));
    });
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
  });

  it('ends PROVISIONED, unsettled, if the node is gone', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done(dropped));
    onFirstStatusQuery(harness, () => {
      harness.node.gone = true;
    });
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: true });
    expect(harness.node.count('getRunStatus')).toBe(2);
  });

  it('ends PROVISIONED, unsettled, if another machine answers at the address', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done(dropped));
    const failure = status('FAILED_PRECONDITION', { reason: 'IDENTITY_MISMATCH' });
    harness.node.fault('getRunStatus', undone(failure));
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: true });
  });

  it('fails if the node answers but never accepts the call', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', ...always(undone(status('INTERNAL', { message: 'no init' }))));
    expect((await harness.run()).outcome).toEqual({
      kind: 'FAILED',
      reason: 'RPC_FAILED',
      message: 'configured, but not restarted: INTERNAL: no init',
    });
    expect(harness.node.count('restart')).toBe(3);
    expect(harness.node.count('getRunStatus')).toBe(3);
  });

  it('fails if the call was never sent', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', ...always(undone(refused)));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'RPC_FAILED' });
    expect(harness.node.count('restart')).toBe(3);
  });
});

describe('a node that reboots between Configure and Restart', () => {
  it('ends the run as PROVISIONED if it started with the configuration', async () => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd('restart', () => harness.node.reboot());
    expect(outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
  });

  it('supersedes the run if it is in provisioning mode', async () => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd('restart', () => harness.node.reboot({ configured: false }));
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });
});

describe('Shutdown whose reply was lost', () => {
  it.each(losses)('after it was accepted, with %s: is not sent again', async (_name, failure) => {
    const harness = shutdownHarness();
    harness.node.fault('shutdown', done(failure));
    expect((await harness.run()).outcome).toEqual({ kind: 'SHUT_DOWN', message: 'retired' });
    expect(rpcs(harness)).toEqual(['shutdown', 'getRunStatus']);
    expect(harness.warnings).toEqual([]);
  });

  it('before it was accepted: is reconciled, then sent again', async () => {
    const harness = shutdownHarness();
    harness.node.fault('shutdown', undone(dropped));
    expect((await harness.run()).outcome.kind).toBe('SHUT_DOWN');
    expect(rpcs(harness)).toEqual(['shutdown', 'getRunStatus', 'shutdown']);
  });

  it('ends SHUT_DOWN if the node is gone', async () => {
    const harness = shutdownHarness();
    harness.node.fault('shutdown', done(dropped));
    onFirstStatusQuery(harness, () => {
      harness.node.gone = true;
    });
    expect((await harness.run()).outcome.kind).toBe('SHUT_DOWN');
  });

  it('supersedes the run if the node has rebooted', async () => {
    const harness = shutdownHarness();
    harness.node.fault('shutdown', done(dropped));
    onFirstStatusQuery(harness, () => harness.node.reboot());
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });

  it('ends SHUT_DOWN with a warning if the node answers but never accepts the call', async () => {
    const harness = shutdownHarness();
    harness.node.fault('shutdown', ...always(undone(status('INTERNAL'))));
    expect((await harness.run()).outcome.kind).toBe('SHUT_DOWN');
    expect(harness.node.count('shutdown')).toBe(3);
    expect(harness.warnings).toEqual([expect.stringContaining('refused to shut down')]);
  });
});

describe("a different certificate at the node's address", () => {
  const another: Fault = { kind: 'FAIL', failure: anotherCertificate };

  it('supersedes the run at Identify, without a retry', async () => {
    const harness = new RunHarness();
    harness.node.fault('identify', another);
    expect((await harness.run()).outcome).toMatchObject({
      kind: 'SUPERSEDED',
      by: 'BOOT',
      message: expect.stringContaining('different certificate'),
    });
    expect(harness.node.calls).toHaveLength(1);
    expect(harness.steps).toEqual(['IDENTIFY UNAVAILABLE']);
  });

  it('supersedes the run before Configure', async () => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', another);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });

  it('supersedes the run at Configure', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', another);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
    expect(rpcs(harness)).toEqual(['configure']);
  });

  it('supersedes the run after a lost Configure reply', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', done(dropped));
    harness.node.fault('getRunStatus', another);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });

  it('counts as a successful restart after Restart was sent', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', done(dropped));
    harness.node.fault('getRunStatus', another);
    expect((await harness.run()).outcome).toEqual({ kind: 'PROVISIONED', unsettled: false });
    expect(rpcs(harness)).toEqual(['configure', 'restart', 'getRunStatus']);
  });

  it('supersedes the run before Restart was sent', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', another);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });

  it('supersedes the run after Shutdown, which the new boot did not receive', async () => {
    const harness = shutdownHarness();
    harness.node.fault('shutdown', done(dropped));
    harness.node.fault('getRunStatus', another);
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });
});

import { describe, expect, it } from 'vitest';
import { dropped, refused, status, timedOut } from '../../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../../test/support/harnesses/run-harness.ts';
import type { CallFailure } from '../../../model/node-agent.ts';

const fail = (failure: CallFailure) => ({ kind: 'FAIL', failure }) as const;
const locked = (retryAfterMs?: number) =>
  status('ABORTED', { reason: 'LOCKED', ...(retryAfterMs === undefined ? {} : { retryAfterMs }) });

describe('a failed call', () => {
  it.each([
    ['UNAVAILABLE', dropped],
    ['a connection that was never made', refused],
    ['DEADLINE_EXCEEDED', timedOut],
    ['UNKNOWN', status('UNKNOWN')],
    ['INTERNAL', status('INTERNAL')],
    ['RESOURCE_EXHAUSTED with RetryInfo', status('RESOURCE_EXHAUSTED', { retryAfterMs: 100 })],
    ['ABORTED with reason LOCKED', locked()],
  ])('is retried after %s', async (_name, failure) => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', fail(failure));
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.count('getInventory')).toBe(2);
    expect(harness.sink.of('STEP_FAILED')).toMatchObject([
      { step: 'GET_INVENTORY', attempt: 1, willRetry: true },
    ]);
    expect(harness.sink.of('STEP_COMPLETED')).toContainEqual(
      expect.objectContaining({ step: 'GET_INVENTORY', tries: 2 }),
    );
  });

  it.each([
    ['CANCELLED', status('CANCELLED'), 'RPC_FAILED'],
    ['INVALID_ARGUMENT', status('INVALID_ARGUMENT'), 'RPC_FAILED'],
    ['NOT_FOUND', status('NOT_FOUND'), 'RPC_FAILED'],
    ['PERMISSION_DENIED', status('PERMISSION_DENIED'), 'RPC_FAILED'],
    ['UNIMPLEMENTED', status('UNIMPLEMENTED'), 'RPC_FAILED'],
    ['DATA_LOSS', status('DATA_LOSS'), 'RPC_FAILED'],
    ['UNAUTHENTICATED', status('UNAUTHENTICATED'), 'RPC_FAILED'],
    ['ABORTED of an unknown kind', status('ABORTED'), 'RPC_FAILED'],
    ['RESOURCE_EXHAUSTED without RetryInfo', status('RESOURCE_EXHAUSTED'), 'MESSAGE_TOO_LARGE'],
    ['a reply that is too large', { kind: 'REPLY_TOO_LARGE', message: '2 MiB' }, 'MESSAGE_TOO_LARGE'],
    ['an invalid reply', { kind: 'REPLY_INVALID', message: 'junk' }, 'REPLY_INVALID'],
    [
      'IDENTITY_MISMATCH',
      status('FAILED_PRECONDITION', { reason: 'IDENTITY_MISMATCH' }),
      'IDENTITY_MISMATCH',
    ],
    ['NOT_PROVISIONING', status('FAILED_PRECONDITION', { reason: 'NOT_PROVISIONING' }), 'NOT_PROVISIONING'],
  ] satisfies [string, CallFailure, string][])(
    'ends the run immediately after %s',
    async (_name, failure, reason) => {
      const harness = new RunHarness();
      harness.node.fault('getInventory', fail(failure));
      expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason });
      expect(harness.node.count('getInventory')).toBe(1);
      expect(harness.sink.of('STEP_FAILED')).toMatchObject([{ attempt: 1, willRetry: false }]);
    },
  );

  it('backs off exponentially from 0.5 s, up to 5 s', async () => {
    const harness = new RunHarness();
    const at: number[] = [];
    harness.node.onCall = ({ rpc }) => {
      if (rpc === 'getInventory') at.push(harness.clock.monotonic());
    };
    harness.node.fault('getInventory', ...Array.from({ length: 5 }, () => fail(dropped)));
    await harness.run();
    expect(at.map((time) => time - (at[0] ?? 0))).toEqual([0, 500, 1_500, 3_500, 7_000]);
  });

  it('reports the last error', async () => {
    const harness = new RunHarness();
    const failures = [dropped, dropped, timedOut, dropped, status('INTERNAL', { message: 'disk full' })];
    harness.node.fault('getInventory', ...failures.map(fail));
    const { outcome } = await harness.run();
    expect(outcome).toEqual({ kind: 'FAILED', reason: 'RPC_FAILED', message: 'INTERNAL: disk full' });
    expect(harness.sink.of('STEP_FAILED').map((event) => event.willRetry)).toEqual([
      true,
      true,
      true,
      true,
      false,
    ]);
  });

  it('gives each attempt rpc_timeout', async () => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', ...Array.from({ length: 5 }, () => ({ kind: 'HANG' }) as const));
    const { outcome, durationMs } = await harness.run();
    expect(outcome).toMatchObject({ reason: 'RPC_FAILED', message: expect.stringContaining('DEADLINE') });
    expect(durationMs).toBe(5 * 10_000 + 7_000);
    expect(harness.sink.of('STEP_FAILED').map((event) => event.durationMs)).toEqual(
      Array.from({ length: 5 }, () => 10_000),
    );
  });
});

describe('RetryInfo', () => {
  it('is honoured up to 5 s', async () => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', fail(status('RESOURCE_EXHAUSTED', { retryAfterMs: 5_000 })));
    const { durationMs, outcome } = await harness.run();
    expect(outcome.kind).toBe('PROVISIONED');
    expect(durationMs).toBe(5_000);
  });

  it('over 5 s defers the run', async () => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', fail(status('RESOURCE_EXHAUSTED', { retryAfterMs: 5_001 })));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'DEFERRED', retryAfterMs: 5_001 });
  });

  it('over 5 s defers a run at Configure after checking that nothing was committed', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', fail(status('RESOURCE_EXHAUSTED', { retryAfterMs: 60_000 })));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'DEFERRED', retryAfterMs: 60_000 });
    expect(harness.node.count('getRunStatus')).toBe(1);
  });

  it('over 5 s does not defer Restart', async () => {
    const harness = new RunHarness();
    harness.node.fault('restart', fail(status('RESOURCE_EXHAUSTED', { retryAfterMs: 60_000 })));
    const { outcome, durationMs } = await harness.run();
    expect(outcome.kind).toBe('PROVISIONED');
    expect(harness.node.restarts).toBe(1);
    expect(durationMs).toBe(5_000);
  });
});

describe('a node locked by another site', () => {
  it('fails the run after about 5 s', async () => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', ...Array.from({ length: 9 }, () => fail(locked())));
    const { outcome, durationMs, fetched } = await harness.run();
    expect(outcome).toMatchObject({ kind: 'FAILED', reason: 'RPC_FAILED' });
    expect(durationMs).toBeLessThanOrEqual(7_500);
    expect(fetched).toBeUndefined();
  });

  it('defers the run for the time given in RetryInfo', async () => {
    const harness = new RunHarness();
    harness.node.fault('getInventory', fail(locked(110_000)));
    expect((await harness.run()).outcome).toMatchObject({ kind: 'DEFERRED', retryAfterMs: 110_000 });
  });
});

describe('STOPPING', () => {
  it.each(['getInventory', 'configure', 'restart'] as const)('at %s defers the run', async (rpc) => {
    const harness = new RunHarness();
    harness.node.fault(rpc, fail(status('FAILED_PRECONDITION', { reason: 'STOPPING' })));
    expect((await harness.run()).outcome).toMatchObject({
      kind: 'DEFERRED',
      cause: 'NODE_DEFERRED',
      retryAfterMs: undefined,
    });
  });
});

describe('secret rotation', () => {
  it("finds the node's secret in the list and keeps using it", async () => {
    const harness = new RunHarness({ tokens: ['new', 'old', 'older'] });
    harness.node.secret = 'old';
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.calls.map(({ rpc, caller }) => [rpc, caller?.secret?.reveal()])).toEqual([
      ['identify', undefined],
      ['getInventory', 'new'],
      ['getInventory', 'old'],
      ['configure', 'old'],
      ['restart', 'old'],
    ]);
  });

  it('fails the run if the node accepts none of the secrets', async () => {
    const harness = new RunHarness({ tokens: ['new', 'old'] });
    harness.node.secret = 'another';
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'PROOF_INVALID' });
    expect(harness.node.count('getInventory')).toBe(2);
  });

  it('also tries each secret when it reconciles a lost reply', async () => {
    const harness = new RunHarness({ tokens: ['new', 'old'] });
    harness.node.secret = 'old';
    const inventory = { value: harness.node.inventory, fetchedAt: harness.clock.monotonic() };
    const fetched = { bootId: harness.node.bootId, certificateSha256: '', inventory };
    harness.node.fault('configure', fail(dropped));
    expect((await harness.run({ fetched })).outcome.kind).toBe('PROVISIONED');
  });

  it('is not needed if the site has no secret', async () => {
    const harness = new RunHarness({ tokens: [] });
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  });
});

describe('another boot', () => {
  it.each(['getInventory', 'configure'] as const)('at %s supersedes the run', async (rpc) => {
    const harness = new RunHarness();
    const { outcome } = await harness.runAnd(rpc, () => harness.node.reboot());
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
    expect(harness.node.committed).toEqual([]);
  });

  it('at Shutdown supersedes the run', async () => {
    const harness = new RunHarness();
    harness.helper.replies({ shutdown: true, msg: 'retired' });
    const { outcome } = await harness.runAnd('shutdown', () => harness.node.reboot());
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'BOOT' });
  });
});

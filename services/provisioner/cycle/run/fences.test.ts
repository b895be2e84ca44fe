import { describe, expect, it } from 'vitest';
import { maxFence } from '../../../../shared/grpc/node-metadata.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { status } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { Fences } from './fences.ts';

const dayMs = 24 * 3_600_000;

function harnessWithFence(ahead: number | bigint, idleSeconds: string) {
  const harness = new RunHarness();
  const value = typeof ahead === 'bigint' ? ahead : BigInt(harness.clock.now() + ahead);
  harness.node.fence = { value, runId: undefined, idleSeconds };
  return { harness, value };
}

describe('fences', () => {
  it('follow the clock, and still increase if it stalls or goes back', async () => {
    const clock = new FakeClock(1_000);
    const fences = new Fences(clock);
    expect([fences.next(), fences.next()]).toEqual([1_000n, 1_001n]);
    clock.jumpWall(-500);
    expect(fences.next()).toBe(1_002n);
    clock.jumpWall(10_000);
    expect(fences.next()).toBe(10_500n);
  });
});

describe('a node that has seen a higher fence', () => {
  it('is taken over if it has been idle for 30 s', async () => {
    const { harness, value } = harnessWithFence(5_000, '30');
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.calls.map((call) => call.caller?.fence)).toEqual([
      undefined,
      BigInt(harness.clock.now()),
      value + 1n,
      value + 1n,
      value + 1n,
    ]);
  });

  it('is left to the other provisioner if it has been idle for less than 30 s', async () => {
    const { harness } = harnessWithFence(5_000, '29.9');
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
    expect(harness.node.count('getInventory')).toBe(1);
  });

  it('is not taken over if its idle time is missing or invalid', async () => {
    for (const idle of ['', 'long', '-1', '1e9']) {
      const { harness } = harnessWithFence(5_000, idle);
      expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
    }
  });

  it('is taken over at most once per run', async () => {
    const { harness, value } = harnessWithFence(5_000, '60');
    let calls = 0;
    harness.node.onCall = ({ rpc }) => {
      if (rpc !== 'getInventory') return;
      calls += 1;
      if (calls === 2) harness.node.fence = { value: value + 10n, runId: undefined, idleSeconds: '60' };
    };
    expect((await harness.run()).outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
    expect(calls).toBe(2);
  });

  it('is not taken over later in the run', async () => {
    const harness = new RunHarness();
    const { outcome, fetched } = await harness.runAnd('configure', () => {
      harness.node.fence = { value: BigInt(harness.clock.now() + 1), runId: undefined, idleSeconds: '60' };
    });
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
    expect(fetched).toBeUndefined();
  });

  it('is not taken over by a run that starts over after its fence was accepted', async () => {
    const harness = new RunHarness();
    const failure = status('FAILED_PRECONDITION', { reason: 'KEY_CHANGED' });
    harness.node.fault('configure', { kind: 'FAIL', failure });
    const inventory = { value: harness.node.inventory, fetchedAt: harness.clock.monotonic() };
    const { outcome } = await harness.runAnd(
      'getInventory',
      () => {
        harness.node.fence = { value: BigInt(harness.clock.now() + 1), runId: undefined, idleSeconds: '60' };
      },
      { fetched: { bootId: harness.node.bootId, certificateSha256: '', inventory } },
    );
    expect(outcome).toMatchObject({ kind: 'SUPERSEDED', by: 'FENCE' });
  });

  it('fails the run if the fence is more than a day ahead of the clock', async () => {
    const { harness } = harnessWithFence(dayMs + 1, '60');
    expect((await harness.run()).outcome).toMatchObject({ kind: 'FAILED', reason: 'FENCE_AHEAD' });
  });

  it('is taken over if the fence is exactly a day ahead', async () => {
    const { harness } = harnessWithFence(dayMs, '60');
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  });

  it('is taken over with force, however far ahead the fence is', async () => {
    const { harness } = harnessWithFence(400 * dayMs, '0');
    expect((await harness.run({ force: true })).outcome.kind).toBe('PROVISIONED');
  });

  it('fails the run if the fence is the maximum, even with force', async () => {
    const { harness } = harnessWithFence(maxFence, '60');
    expect((await harness.run({ force: true })).outcome).toMatchObject({ reason: 'FENCE_AHEAD' });
  });

  it('does not raise the fences of later runs', async () => {
    const { harness } = harnessWithFence(dayMs, '60');
    await harness.run();
    harness.node.reboot({ configured: false });
    harness.node.fence = undefined;
    await harness.run();
    expect(harness.node.calls.at(-1)?.caller?.fence).toBeLessThan(BigInt(harness.clock.now() + 1_000));
  });
});

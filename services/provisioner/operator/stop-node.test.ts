import { describe, expect, test } from 'vitest';
import { type Identity, newRunId } from '../../../shared/model/identity.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { FakeClock, settle } from '../../../test/support/fakes/fake-clock.ts';
import {
  anotherCertificate,
  dropped,
  FakeNode,
  refused,
  status,
  timedOut,
} from '../../../test/support/fakes/fake-node-agent.ts';
import { Fences } from '../cycle/run/fences.ts';
import { ControlError } from '../model/control-error.ts';
import type { StopAction } from '../model/event.ts';
import type { NodeLocation } from './identify-node.ts';
import { type StopResult, stopNode } from './stop-node.ts';

const given: NodeLocation = { kind: 'GIVEN', address: '192.0.2.1:7430' };

class Harness {
  readonly clock = new FakeClock();
  readonly node = new FakeNode(this.clock);
  tokens = ['s3cret'];
  action: StopAction = 'REPROVISION';

  constructor() {
    this.node.provisioning = false;
  }

  async run(location: NodeLocation = given, identity = this.node.identity as string): Promise<StopResult> {
    const { clock, node } = this;
    const call = stopNode(
      {
        dial: node.dial,
        firstContact: node.firstContact,
        networks: [],
        lookup: (host) => Promise.reject(new Error(`ENOTFOUND ${host}`)),
        identifyTimeoutMs: 2_000,
        rpcTimeoutMs: 10_000,
        clock,
        random: () => 0.5,
        fences: new Fences(clock),
        tokens: () => this.tokens.map((token) => new Secret(token)),
      },
      {
        action: this.action,
        identity: identity as Identity,
        runId: newRunId(),
        location,
        beforeCall: async () => {},
      },
      new AbortController().signal,
    );
    let over = false;
    const end = () => {
      over = true;
    };
    call.then(end, end);
    for (let waited = 0; !over && waited < 100_000; waited += 100) {
      await settle();
      if (!over) await clock.advance(100);
    }
    return await call;
  }
}

describe('reprovision', () => {
  test('restarts the node into provisioning mode with a new run ID and fence', async () => {
    const harness = new Harness();
    const now = harness.clock.now();
    const done = await harness.run();
    expect(done).toMatchObject({ message: 'restarting into provisioning mode', restartingInMs: 1_000 });
    expect(harness.node.records.get(done.runId)?.stage).toBe('RESTARTING');
    expect(harness.node.fence).toMatchObject({ value: BigInt(now), runId: done.runId });
    expect(harness.node.openChannels).toBe(0);
  });

  test('sends no call to an agent that is too old to be configured again, which can still be restarted', async () => {
    const harness = new Harness();
    harness.node.features = { ...harness.node.features, ecKeys: undefined };
    await expect(harness.run()).rejects.toMatchObject({ kind: 'NOT_NOW', reason: 'AGENT_TOO_OLD' });
    expect(harness.node.count('reprovision')).toBe(0);
    harness.action = 'RESTART';
    harness.node.provisioning = true;
    expect(await harness.run()).toMatchObject({ message: 'restarting' });
  });

  test('tries each secret until one is accepted', async () => {
    const harness = new Harness();
    harness.tokens = ['newest', 'older', 'oldest'];
    harness.node.secret = 'oldest';
    await harness.run();
    expect(harness.node.count('reprovision')).toBe(3);
    harness.node.reboot({ configured: true });
    harness.tokens = ['newest'];
    await expect(harness.run()).rejects.toMatchObject({ kind: 'NOT_NOW', reason: 'PROOF_INVALID' });
  });

  test('retries a refused connection and fails after three attempts', async () => {
    const harness = new Harness();
    const failed = { kind: 'FAIL', failure: refused } as const;
    harness.node.fault('reprovision', failed, failed);
    await harness.run();
    expect(harness.node.count('reprovision')).toBe(3);
    harness.node.reboot({ configured: true });
    harness.node.fault('reprovision', failed, failed, failed);
    await expect(harness.run()).rejects.toMatchObject({ kind: 'UNREACHABLE', reason: 'UNREACHABLE' });
  });

  test('identifies a node once more if it reboots during the request', async () => {
    const harness = new Harness();
    let boots = 1;
    harness.node.onCall = ({ rpc }) => {
      if (rpc === 'reprovision' && boots-- > 0) harness.node.reboot({ configured: true });
    };
    await harness.run();
    expect(harness.node.count('identify')).toBe(2);
    boots = 2;
    harness.node.reboot({ configured: true });
    await expect(harness.run()).rejects.toMatchObject({ kind: 'UNREACHABLE' });
  });
});

describe('reprovision fails', () => {
  test('if the node is already in provisioning mode', async () => {
    const harness = new Harness();
    harness.node.provisioning = true;
    await expect(harness.run()).rejects.toMatchObject({ kind: 'NOT_NOW', reason: 'PROVISIONING' });
    expect(harness.node.count('reprovision')).toBe(0);
  });

  test('if the node has another identity', async () => {
    const wrong = new Harness().run(given, 'other.example.net');
    const message = '192.0.2.1:7430 answers as n1.example.net, not as other.example.net';
    await expect(wrong).rejects.toEqual(new ControlError('NOT_NOW', 'IDENTITY_MISMATCH', message));
  });

  test('if the certificate differs from the known one', async () => {
    const harness = new Harness();
    harness.node.fault('identify', { kind: 'FAIL', failure: anotherCertificate });
    const node = { address: '192.0.2.1:7430', certificateSha256: 'ab'.repeat(32) };
    const run = harness.run({ kind: 'KNOWN', node });
    await expect(run).rejects.toThrow(/different certificate .*; pass the address/);
  });

  test('if the node is locked by another site or is stopping', async () => {
    const harness = new Harness();
    const locked = status('ABORTED', { reason: 'LOCKED', retryAfterMs: 90_000 });
    harness.node.fault('reprovision', { kind: 'FAIL', failure: locked });
    await expect(harness.run()).rejects.toMatchObject({
      kind: 'CONTENDED',
      reason: 'LOCKED',
      retryAfterMs: 90_000,
    });
    const stopping = status('FAILED_PRECONDITION', { reason: 'STOPPING' });
    harness.node.fault('reprovision', { kind: 'FAIL', failure: stopping });
    await expect(harness.run()).rejects.toMatchObject({ kind: 'NOT_NOW', reason: 'STOPPING' });
  });

  test('if the address is invalid, not allowed or does not resolve', async () => {
    const bad = (address: string) => new Harness().run({ kind: 'GIVEN', address });
    await expect(bad('nonsense')).rejects.toMatchObject({ kind: 'BAD_ADDRESS', reason: 'ARGUMENT_INVALID' });
    await expect(bad('169.254.0.1:7430')).rejects.toMatchObject({ kind: 'BAD_ADDRESS' });
    await expect(bad('nowhere.example.net:7430')).rejects.toMatchObject({
      kind: 'UNREACHABLE',
      message: 'nowhere.example.net does not resolve: ENOTFOUND nowhere.example.net',
    });
  });
});

describe('a lost reply', () => {
  test.each([
    ['dropped', { kind: 'LOSE_REPLY', failure: dropped }],
    ['never sent', { kind: 'HANG', done: true }],
    ['garbled', { kind: 'LOSE_REPLY', failure: { kind: 'REPLY_INVALID', message: 'garbage' } }],
  ] as const)('is reconciled with GetRunStatus: %s', async (_how, fault) => {
    const harness = new Harness();
    harness.node.fault('reprovision', fault);
    const done = await harness.run();
    expect(done).toMatchObject({ restartingInMs: undefined });
    expect(done.message).toMatch(/reply was lost, and the node reports that it is restarting/);
    expect(harness.node.count('reprovision')).toBe(1);
  });

  test('causes a retry if the call had no effect', async () => {
    const harness = new Harness();
    harness.node.fault('reprovision', { kind: 'FAIL', failure: timedOut });
    expect(await harness.run()).toMatchObject({ restartingInMs: 1_000 });
    expect(harness.node.count('reprovision')).toBe(2);
  });

  test.each([
    [false, /has restarted into provisioning mode/, 1],
    [true, /restarting into provisioning mode/, 2],
  ])('is reconciled from the mode of the next boot (configured: %s)', async (configured, message, asked) => {
    const harness = new Harness();
    const runs = harness.node.records;
    harness.node.fault('reprovision', { kind: 'LOSE_REPLY', failure: dropped });
    let booted = false;
    harness.node.onCall = ({ rpc }) => {
      if (rpc !== 'getRunStatus' || booted) return;
      booted = true;
      harness.node.reboot({ configured });
    };
    const done = await harness.run();
    expect(done.message).toMatch(message);
    expect(harness.node.count('reprovision')).toBe(asked);
    expect(runs.has(done.runId)).toBe(true);
  });

  test('fails with UNSETTLED if the node is unreachable', async () => {
    const harness = new Harness();
    harness.node.fault('reprovision', { kind: 'LOSE_REPLY', failure: dropped });
    harness.node.onCall = ({ rpc }) => {
      if (rpc === 'getRunStatus') harness.node.gone = true;
    };
    await expect(harness.run()).rejects.toMatchObject({ kind: 'UNREACHABLE', reason: 'UNSETTLED' });
  });
});

describe.each([
  { action: 'RESTART', stage: 'RESTARTING' },
  { action: 'SHUTDOWN', stage: 'STOPPING' },
] as const)('$action', ({ action, stage }) => {
  test('sends the call and returns the boot that accepted it', async () => {
    const harness = new Harness();
    harness.action = action;
    harness.node.provisioning = true;
    const { bootId } = harness.node;
    const done = await harness.run();
    expect(done.boot).toMatchObject({ bootId, address: '192.0.2.1:7430' });
    expect(harness.node.records.get(done.runId)?.stage).toBe(stage);
    expect(harness.node.openChannels).toBe(0);
  });
});

import { describe, expect, it } from 'vitest';
import { type Fault, status } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import type { CallFailure } from '../../model/node-agent.ts';

const rejectWith = (failure: CallFailure): Fault => ({ kind: 'FAIL', failure });

it.each([
  ['UNAUTHENTICATED', 'CERTIFICATE_INVALID'],
  ['PERMISSION_DENIED', 'ROLE_MISSING'],
] as const)('fails without a retry if the agent rejects the certificate with %s/%s', async (code, reason) => {
  const harness = new RunHarness({ tokens: ['new', 'old'] });
  harness.node.fault('getInventory', rejectWith(status(code, { reason, message: 'text from the agent' })));
  const { outcome } = await harness.run();
  expect(outcome).toEqual({ kind: 'FAILED', reason: 'RPC_FAILED', message: `${code}: text from the agent` });
  expect(harness.steps).toEqual(['IDENTIFY', `GET_INVENTORY ${code} ${reason}`]);
});

it('fails without a retry if the agent rejects a file', async () => {
  const harness = new RunHarness();
  const message = 'files[0].path: is outside allowed_paths';
  harness.node.fault(
    'configure',
    rejectWith(status('INVALID_ARGUMENT', { reason: 'ARGUMENT_INVALID', message })),
  );
  const { outcome } = await harness.run();
  expect(outcome).toMatchObject({ reason: 'RPC_FAILED', message: `INVALID_ARGUMENT: ${message}` });
  expect(harness.node.count('configure')).toBe(1);
});

describe('STORAGE_FAILED from Configure', () => {
  const diskFull = status('FAILED_PRECONDITION', {
    reason: 'STORAGE_FAILED',
    message: 'no space left on device',
  });
  const failed = { kind: 'FAILED', message: expect.stringContaining('no space left on device') };

  it("fails the run with the agent's message if nothing was committed", async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', rejectWith(diskFull));
    expect((await harness.run()).outcome).toMatchObject(failed);
    expect([harness.node.count('configure'), harness.node.count('getRunStatus')]).toEqual([1, 1]);
  });

  it('keeps the message if GetRunStatus fails too', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', rejectWith(diskFull));
    harness.node.fault('getRunStatus', rejectWith(status('FAILED_PRECONDITION')));
    expect((await harness.run()).outcome).toMatchObject(failed);
  });

  it('continues the run if the commit took effect', async () => {
    const harness = new RunHarness();
    harness.node.fault('configure', { kind: 'LOSE_REPLY', failure: diskFull });
    expect((await harness.run()).outcome).toMatchObject({ kind: 'PROVISIONED' });
  });
});

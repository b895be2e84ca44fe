import { describe, expect, test } from 'vitest';
import { FakeNode } from '../../../test/support/fakes/fake-node-agent.ts';
import { provisioned, SchedulerHarness } from '../../../test/support/harnesses/scheduler-harness.ts';
import { sighted } from '../../../test/support/node-events.ts';
import { type ProvisionRequest, provision } from './provision.ts';

const address = '192.0.2.1:7430';

class Harness extends SchedulerHarness {
  readonly node = new FakeNode(this.clock);

  request(overrides: Partial<ProvisionRequest> = {}): Promise<void> {
    const options = {
      operatorRequests: this.scheduler.requests,
      hostReader: this.scheduler.hostReader,
      dial: this.node.dial,
      firstContact: this.node.firstContact,
      networks: [],
      lookup: () => Promise.resolve(['192.0.2.1']),
      identifyTimeoutMs: 2_000,
      clock: this.clock,
    };
    const request = { identity: this.node.identity, by: 'ops', address: '', force: false, ...overrides };
    return provision(options, request, new AbortController().signal);
  }

  sight(): void {
    const { bootId } = this.node;
    this.scheduler.handle(sighted(this.node.identity, 1, { bootId }));
  }
}

describe('provision', () => {
  test('resolves the given address, identifies the node and starts a run', async () => {
    const harness = new Harness();
    harness.node.certificateSha256 = 'ab'.repeat(32);
    await harness.request({ address: 'n1.example.net:7430', force: true });
    expect(harness.runs.last.task).toMatchObject({
      node: {
        identity: harness.node.identity,
        bootId: harness.node.bootId,
        address,
        certificateSha256: 'ab'.repeat(32),
        source: 'PROBED',
        discovery: 'operator',
        epoch: '',
      },
      force: true,
    });
    expect(harness.node.openChannels).toBe(0);
  });

  test('does not contact a known host that is running or backing off', async () => {
    const harness = new Harness();
    harness.sight();
    await harness.request();
    await harness.request({ address });
    await harness.end({ kind: 'DEFERRED', cause: 'HELPER_DEFERRED', message: '', retryAfterMs: 3_600_000 });
    await harness.request();
    expect(harness.runs.all).toHaveLength(2);
    expect(harness.node.calls).toEqual([]);
  });

  test('runs a provisioned host again only if its node is in provisioning mode', async () => {
    const harness = new Harness();
    harness.sight();
    await harness.end(provisioned);
    harness.node.provisioning = false;
    await expect(harness.request()).rejects.toMatchObject({ kind: 'NOT_NOW', reason: 'NOT_PROVISIONING' });
    expect(harness.runs.all).toHaveLength(1);
    harness.node.provisioning = true;
    await harness.request();
    expect(harness.runs.all).toHaveLength(2);
    expect(harness.runs.last.task.node).toMatchObject({ discovery: 'discovery-1:7412', source: 'REPORTED' });
  });

  test('keeps the sighting source when the operator overrides the address', async () => {
    const harness = new Harness();
    harness.sight();
    await harness.end(provisioned);
    await harness.request({ address: '192.0.2.1:7999' });
    expect(harness.runs.last.task.node).toMatchObject({
      address: '192.0.2.1:7999',
      discovery: 'operator',
      source: 'REPORTED',
    });
  });
});

describe('provision fails', () => {
  test('if the host is unknown and no address is given', async () => {
    await expect(new Harness().request()).rejects.toMatchObject({
      kind: 'UNKNOWN_HOST',
      reason: 'HOST_NOT_FOUND',
    });
  });

  test('if the node is unreachable, has another identity or is not in provisioning mode', async () => {
    const harness = new Harness();
    harness.node.gone = true;
    await expect(harness.request({ address })).rejects.toMatchObject({ kind: 'UNREACHABLE' });
    harness.node.gone = false;
    harness.node.provisioning = false;
    await expect(harness.request({ address })).rejects.toMatchObject({ reason: 'NOT_PROVISIONING' });
    harness.node.identity = 'n2.example.net' as typeof harness.node.identity;
    const identity = 'n1.example.net' as typeof harness.node.identity;
    await expect(harness.request({ identity, address })).rejects.toMatchObject({
      kind: 'NOT_NOW',
      reason: 'IDENTITY_MISMATCH',
    });
    expect(harness.runs.all).toEqual([]);
  });

  test('if the provisioner is paused before or while the node is identified', async () => {
    const harness = new Harness();
    harness.scheduler.pause();
    await expect(harness.request({ address })).rejects.toMatchObject({ kind: 'NOT_NOW', reason: 'PAUSED' });
    expect(harness.node.calls).toEqual([]);
    harness.scheduler.resume();
    harness.node.onCall = () => harness.scheduler.pause();
    await expect(harness.request({ address })).rejects.toMatchObject({ reason: 'PAUSED' });
  });

  test('if the queue is full', async () => {
    const harness = new Harness({ queueLimit: 1 });
    for (const name of ['busy', 'waits']) harness.scheduler.handle(sighted(name));
    await expect(harness.request({ address })).rejects.toMatchObject({
      kind: 'QUEUE_FULL',
      reason: 'QUEUE_FULL',
    });
  });
});

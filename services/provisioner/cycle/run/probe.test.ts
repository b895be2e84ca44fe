import { describe, expect, it } from 'vitest';
import { newBootId, newRunId } from '../../../../shared/model/identity.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { FakeClock, settle } from '../../../../test/support/fakes/fake-clock.ts';
import { FakeNode } from '../../../../test/support/fakes/fake-node-agent.ts';
import { createConfirmationPoller, createIncumbentCheck } from './probe.ts';

function sighted(node: FakeNode) {
  return {
    identity: node.identity,
    bootId: node.bootId,
    address: '192.0.2.1:7430',
    certificateSha256: '',
    source: 'PROBED',
    discovery: 'discovery:7412',
    epoch: 'e1',
  } as const;
}

describe('the incumbent check', () => {
  it('succeeds if the same boot answers', async () => {
    const node = new FakeNode(new FakeClock());
    const isAlive = createIncumbentCheck({ dial: node.dial, identifyTimeoutMs: 2_000 });
    expect(await isAlive(sighted(node))).toBe(true);
    expect(node.openChannels).toBe(0);
  });

  it('fails if another boot answers or the node is unreachable', async () => {
    const clock = new FakeClock();
    const node = new FakeNode(clock);
    const isAlive = createIncumbentCheck({ dial: node.dial, identifyTimeoutMs: 2_000 });
    expect(await isAlive({ ...sighted(node), bootId: newBootId() })).toBe(false);

    node.fault('identify', { kind: 'HANG' });
    const silent = isAlive(sighted(node));
    await clock.advance(2_000);
    expect(await silent).toBe(false);

    node.gone = true;
    expect(await isAlive(sighted(node))).toBe(false);
    node.refuseDial = 'is outside node_networks';
    expect(await isAlive(sighted(node))).toBe(false);
    expect(node.openChannels).toBe(0);
  });
});

describe('a node that is polled for its confirmation', () => {
  const runId = newRunId();
  const digest = 'ab'.repeat(32);

  function harness(options: { readonly tokens?: string[]; readonly concurrency?: number } = {}) {
    const clock = new FakeClock();
    const node = new FakeNode(clock);
    const pollConfirmation = createConfirmationPoller({
      dial: node.dial,
      identifyTimeoutMs: 2_000,
      rpcTimeoutMs: 10_000,
      tokens: () => (options.tokens ?? ['s3cret']).map((token) => new Secret(token)),
      clock,
      random: () => 0.5,
      ...(options.concurrency === undefined ? {} : { concurrency: options.concurrency }),
    });
    const aborter = new AbortController();
    let answer: boolean | undefined;
    const poll = () => {
      void pollConfirmation(
        { node: sighted(node), runId, configurationDigest: digest },
        7n,
        aborter.signal,
      ).then((confirmed) => {
        answer = confirmed !== undefined;
      });
    };
    return { clock, node, poll, aborter, answer: () => answer };
  }

  function configured(node: FakeNode, configurationDigest = digest): void {
    node.records.set(runId, { stage: 'CONFIGURED', configurationDigest });
    node.reboot();
  }

  it("confirms after it leaves provisioning mode with the run's configuration", async () => {
    const { clock, node, poll, answer } = harness();
    poll();
    await clock.advance(1_000);
    expect(node.count('identify')).toBe(1);
    expect(answer()).toBeUndefined();
    configured(node);
    await clock.advance(2_000);
    expect(answer()).toBe(true);
    expect(node.calls.at(-1)?.caller).toMatchObject({ runId, fence: 7n, bootId: node.bootId });
    expect(node.openChannels).toBe(0);
  });

  it('does not confirm while it is in provisioning mode', async () => {
    const { clock, node, poll, answer } = harness();
    configured(node);
    node.provisioning = true;
    poll();
    await clock.advance(60_000);
    expect(node.count('identify')).toBeGreaterThan(1);
    expect(answer()).toBeUndefined();
  });

  it('does not confirm another configuration', async () => {
    const { clock, node, poll, answer, aborter } = harness();
    configured(node, 'cd'.repeat(32));
    poll();
    await clock.advance(60_000);
    expect(answer()).toBeUndefined();
    aborter.abort();
    await settle();
    expect(answer()).toBe(false);
    expect(clock.pendingTimers).toBe(0);
  });

  it('is polled with each secret in turn', async () => {
    const { clock, node, poll, answer } = harness({ tokens: ['new', 'old'] });
    node.secret = 'old';
    configured(node);
    poll();
    await clock.advance(1_000);
    expect(answer()).toBe(true);
  });

  it('is not polled while the concurrency limit is reached', async () => {
    const { clock, node, poll, answer } = harness({ concurrency: 0 });
    configured(node);
    poll();
    await clock.advance(60_000);
    expect(node.calls).toEqual([]);
    expect(answer()).toBeUndefined();
  });
});

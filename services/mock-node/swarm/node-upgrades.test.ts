import { beforeEach, describe, expect, test } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { agentOf, NodeHarness } from '../../../test/support/harnesses/node-harness.ts';

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

describe('an upgrade', () => {
  const release = { repository: 'https://releases.example.net', version: '2.0' };

  test('is announced immediately, and the next boot reports UPGRADED', async () => {
    const node = harness.newNode();
    await node.start();
    await harness.clock.advance(0);
    const upgrading = agentOf(node).updateRelease(harness.callTo(node, newRunId()), release);
    await harness.clock.advance(20_000);
    await upgrading;
    expect(harness.registry.types.slice(0, 4)).toEqual(['STARTUP', 'SHUTDOWN', 'UPGRADED', 'ALIVE']);
    expect(harness.registry.reports.map(({ version }) => version).slice(0, 4)).toEqual([
      '1.0',
      '1.0',
      '2.0',
      '2.0',
    ]);
    expect(harness.registry.reports[2]?.sequence).toBe(1);
    expect(agentOf(node).identify()).toMatchObject({ version: '2.0', provisioning: true });
    expect(harness.phases).toEqual(['DOWN', 'PROVISIONING', 'STOPPING', 'DOWN', 'PROVISIONING']);
    await node.end(1_000);
    await harness.newNode().start();
    await harness.clock.advance(0);
    expect(harness.registry.last).toMatchObject({ type: 'STARTUP', version: '2.0' });
  });

  test('that fails leaves the node in provisioning mode, and reporting resumes', async () => {
    const node = harness.newNode();
    await node.start();
    await harness.clock.advance(0);
    const upgrading = agentOf(node)
      .updateRelease(harness.callTo(node, newRunId()), release)
      .catch((error) => error.message);
    await harness.clock.advance(500);
    harness.files.beforeWrite = () => {
      harness.files.beforeWrite = async () => {};
      return Promise.reject(new Error('no space left'));
    };
    await harness.clock.advance(600);
    expect(await upgrading).toBe('no space left');
    expect(node.phase).toBe('PROVISIONING');
    expect(harness.registry.types).toEqual(['STARTUP', 'SHUTDOWN', 'ALIVE']);
    await harness.clock.advance(10_000);
    expect(harness.registry.types.at(-1)).toBe('ALIVE');
  });

  test('that a crash interrupts is marked as failed, and UPGRADED is not reported', async () => {
    const node = harness.newNode();
    await node.start();
    await harness.clock.advance(0);
    const run = newRunId();
    const upgrading = agentOf(node)
      .updateRelease(harness.callTo(node, run), release)
      .catch((error) => error.name);
    await harness.clock.advance(500);
    node.crash();
    await harness.clock.advance(200);
    expect(await upgrading).toBe('AgentStoppedError');
    expect(harness.registry.types).toEqual(['STARTUP', 'SHUTDOWN', 'STARTUP']);
    expect(harness.registry.last.version).toBe('1.0');
    expect(await agentOf(node).getRunStatus(harness.callTo(node, run), run)).toMatchObject({
      stage: 'FAILED',
    });
  });
});

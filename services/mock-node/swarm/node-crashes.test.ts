import { beforeEach, describe, expect, test } from 'vitest';
import { newRunId } from '../../../shared/model/identity.ts';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { agentOf, NodeHarness } from '../../../test/support/harnesses/node-harness.ts';
import { readNodeState } from '../../../test/support/node-state/read-node-state.ts';
import type { Node } from './node.ts';

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

describe('a crash', () => {
  test('sends no report, closes the connections, and the next boot uses the stored state', async () => {
    const node = harness.newNode();
    await node.start();
    await harness.clock.advance(0);
    const crashed = agentOf(node).identify().bootId;
    const runId = newRunId();
    await harness.configure(node, runId);
    node.crash();
    expect(node.agent).toBeUndefined();
    expect(harness.cuts).toBe(1);
    await harness.clock.advance(99);
    expect([node.phase, harness.released]).toEqual(['DOWN', 1]);
    await harness.clock.advance(1);
    expect(node.phase).toBe('CONFIGURED');
    expect(agentOf(node).identify().bootId).not.toBe(crashed);
    await harness.clock.advance(0);
    expect(harness.registry.types).toEqual(['STARTUP', 'PROVISIONED']);
  });

  test('overrides a pending Shutdown, so the node boots again', async () => {
    const node = harness.newNode();
    await node.start();
    const runId = newRunId();
    await agentOf(node).shutdown(harness.callTo(node, runId));
    node.reboot();
    expect(harness.cuts).toBe(0);
    await harness.clock.advance(10_000);
    expect(node.phase).toBe('PROVISIONING');
  });

  test('has no effect while the node is down, and a crashed node can be ended', async () => {
    const node = harness.newNode();
    node.crash();
    expect(node.phase).toBe('STOPPED');
    await node.start();
    node.crash();
    node.crash();
    expect(harness.cuts).toBe(1);
    await node.end(0);
    await harness.clock.advance(10_000);
    expect(node.phase).toBe('STOPPED');
  });
});

test('a stop that is accepted while the node crashes is not announced by the boot after it', async () => {
  const node = harness.newNode();
  await node.start();
  await harness.clock.advance(0);
  let release = () => {};
  harness.files.beforeWrite = () => new Promise((resolve) => (release = resolve));
  harness.files.beforeSync = () => Promise.resolve();
  const stopping = agentOf(node).shutdown(harness.callTo(node, newRunId()));
  await settle();
  const { agent } = node;
  harness.files.beforeWrite = async () => {};
  let synced = () => {};
  harness.files.beforeSync = () => new Promise((resolve) => (synced = resolve));
  release();
  await settle();
  node.crash();
  expect(agent).not.toBe(node.agent);
  harness.files.beforeSync = async () => {};
  synced();
  await stopping;
  await harness.clock.advance(10);
  expect(node.phase).toBe('DOWN');
  await harness.clock.advance(200);
  expect(node.phase).toBe('PROVISIONING');
});

describe('the next boot waits until the crashed boot has released the disk', () => {
  const release = { repository: 'https://releases.example.net', version: '2.0' };

  /** Crashes the node during a matching write or sync, and blocks that operation past the next boot time. */
  async function crashAt(
    matches: (path: string) => boolean,
    act: (node: Node) => Promise<unknown>,
  ): Promise<Node> {
    const node = harness.newNode();
    await node.start();
    let resume = () => {};
    const blocked = new Promise<void>((resolve) => (resume = resolve));
    const reached = new Promise<void>((resolve) => {
      harness.files.beforeWrite = harness.files.beforeSync = (path) => {
        if (!matches(path)) return Promise.resolve();
        resolve();
        return blocked;
      };
    });
    const acting = act(node).catch((error) => error);
    await harness.clock.advance(1_000);
    await reached;
    node.crash();
    await harness.clock.advance(5_000);
    expect([node.phase, harness.opened]).toEqual(['DOWN', 1]);
    resume();
    await acting;
    await harness.clock.advance(0);
    expect(harness.opened).toBe(2);
    expect((await readNodeState(harness.directory, harness.files)).problems).toEqual([]);
    return node;
  }

  test.each([
    ['stages', /staging-1\/0$/, 'PROVISIONING'],
    ['is about to commit', /manifest\.json\.new$/, 'PROVISIONING'],
    ['has committed', /\/state$/, 'CONFIGURED'],
  ] as const)('while it %s a configuration', async (_what, at, phase) => {
    const node = await crashAt(
      (path) => at.test(path),
      (target) => harness.configure(target, newRunId()),
    );
    expect(node.phase).toBe(phase);
  });

  test('while it records a completed upgrade', async () => {
    let writes = 0;
    const secondWrite = (path: string) => path.endsWith('.new') && ++writes === 2;
    const upgrade = (target: Node) =>
      agentOf(target).updateRelease(harness.callTo(target, newRunId()), release);
    const node = await crashAt(secondWrite, upgrade);
    expect(agentOf(node).identify()).toMatchObject({ version: '2.0', provisioning: true });
    expect(harness.registry.last).toMatchObject({ type: 'UPGRADED', version: '2.0' });
  });
});

describe('a flapping node', () => {
  const mean = 5_000;
  /** Makes each delay equal to the mean. */
  const random = () => 1 - Math.exp(-1);

  test('crashes and reboots without reporting SHUTDOWN until it is configured', async () => {
    const node = harness.newNode({ meanTimeToCrashMs: mean, random, downMs: 0 });
    await node.start();
    await harness.clock.advance(0);
    const boots = new Set([agentOf(node).identify().bootId]);
    for (let crash = 1; crash <= 3; crash++) {
      await harness.clock.advance(mean - 1);
      boots.add(agentOf(node).identify().bootId);
      expect([boots.size, harness.cuts]).toEqual([crash, crash - 1]);
      await harness.clock.advance(1);
      boots.add(agentOf(node).identify().bootId);
    }
    expect(boots.size).toBe(4);
    expect(new Set(harness.registry.types)).toEqual(new Set(['STARTUP']));
    await harness.configure(node, newRunId());
    await harness.clock.advance(mean);
    expect(node.phase).toBe('CONFIGURED');
    await harness.clock.advance(10 * mean);
    expect(harness.cuts).toBe(4);
  });

  test('draws a new crash delay for each boot', async () => {
    const draws = [0.1, 0.5, 0.9];
    const node = harness.newNode({
      meanTimeToCrashMs: mean,
      downMs: 0,
      random: () => draws[harness.cuts] ?? 0.999,
    });
    await node.start();
    for (const [crash, draw] of draws.entries()) {
      await harness.clock.advance(-Math.log(1 - draw) * mean + 1);
      expect(harness.cuts).toBe(crash + 1);
    }
  });
});

// Tests upgrade runs against mock nodes.

import { afterEach, describe, expect, it } from 'vitest';
import type { MockNodeApp } from '../../services/mock-node/app.ts';
import type { SightedNode } from '../../services/provisioner/model/node-event.ts';
import { systemClock } from '../../shared/async/clock.ts';
import {
  certificateAt,
  cleanUp,
  createRunHarness,
  droppingCall,
  site,
  startNodes,
  waitFor,
} from './run-support.ts';

afterEach(cleanUp);

const upgrades = { features: { upgrades: true }, upgradesRepository: 'https://repo.example.net/' };
const upgraded = { kind: 'UPGRADED', from: '1.0.0', to: '2.0.0' };

function bootsOf(app: MockNodeApp, nodes: readonly SightedNode[]) {
  return nodes.map((_, index) => app.swarm.node(index)?.agent?.identify().bootId);
}

/** Waits until every node is in provisioning mode with a new boot ID. */
async function untilRebooted(
  app: MockNodeApp,
  nodes: readonly SightedNode[],
  before: ReturnType<typeof bootsOf>,
) {
  const isBack = (boot: (typeof before)[number], index: number) =>
    app.swarm.node(index)?.phase === 'PROVISIONING' && boot !== before[index];
  await waitFor(() => bootsOf(app, nodes).every(isBack));
}

describe('upgrades of real nodes', () => {
  it('end the run, and the next run configures the node', async () => {
    const { app, nodes } = await startNodes(3, undefined, '--release 1.0.0 --upgrade-time 50ms');
    const { helper, sink, runAll } = createRunHarness(upgrades);
    helper.replies({ upgrade: '2.0.0' });
    const boots = bootsOf(app, nodes);
    expect((await runAll(nodes)).map(({ outcome }) => outcome)).toEqual(nodes.map(() => upgraded));
    await untilRebooted(app, nodes, boots);
    expect((await runAll(nodes)).map(({ outcome }) => outcome.kind)).toEqual(nodes.map(() => 'PROVISIONED'));
    expect(helper.inputs.slice(-3).map(({ inventory }) => inventory.version)).toEqual(
      nodes.map(() => '2.0.0'),
    );
    await waitFor(() => sink.of('NODE_CONFIRMED').length === nodes.length);
  });

  it.each(['BEFORE', 'AFTER'] as const)(
    'succeed if the connection drops %s the call takes effect',
    async (when) => {
      const { app, nodes } = await startNodes(3, undefined, '--release 1.0.0 --upgrade-time 50ms');
      const { helper, runAll } = createRunHarness({
        ...upgrades,
        wrap: (dial) => droppingCall(dial, 'updateRelease', when),
      });
      helper.replies({ upgrade: '2.0.0' });
      const boots = bootsOf(app, nodes);
      expect((await runAll(nodes)).map(({ outcome }) => outcome)).toEqual(nodes.map(() => upgraded));
      await untilRebooted(app, nodes, boots);
    },
  );

  it('can install an older release over TLS, with a new boot certificate afterwards', async () => {
    const now = systemClock.now() / 1000;
    const flags = '--release 1.0.0 --upgrade-time 50ms';
    const { app, nodes } = await startNodes(2, await site.token(now), flags);
    const features = { jwt: true, ed25519: true, upgrades: true };
    const { helper, runAll } = createRunHarness({ ...upgrades, features });
    helper.replies({ upgrade: '0.9' });
    const boots = bootsOf(app, nodes);
    expect((await runAll(nodes)).map(({ outcome }) => outcome)).toEqual(
      nodes.map(() => ({ ...upgraded, to: '0.9' })),
    );
    await untilRebooted(app, nodes, boots);
    const sighted = await Promise.all(
      nodes.map(async (node) => ({ ...node, certificateSha256: await certificateAt(node.address) })),
    );
    expect((await runAll(sighted)).map(({ outcome }) => outcome.kind)).toEqual(
      nodes.map(() => 'PROVISIONED'),
    );
  });

  it('fail without a call if the node is not upgradable', async () => {
    const { app, nodes } = await startNodes(1, undefined, '--release 1.0.0 --upgradable no');
    const { helper, runAll } = createRunHarness(upgrades);
    helper.replies({ upgrade: '2.0.0' });
    const boots = bootsOf(app, nodes);
    const [result] = await runAll(nodes);
    expect(result?.outcome).toMatchObject({ kind: 'UPGRADE_FAILED', reason: 'UPGRADE_REFUSED' });
    expect(bootsOf(app, nodes)).toEqual(boots);
  });
});

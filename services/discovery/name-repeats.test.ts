// Tests the streams and keepalives that replace the repeated reports of nodes without enrolment.

import { expect, test } from 'vitest';
import { startSwitchboard } from '../../test/support/harnesses/switchboard-harness.ts';

async function start(settings: Record<string, unknown> = {}) {
  const site = await startSwitchboard(settings);
  const repeating = async (name: string) => {
    const node = site.boot(name);
    expect(await node.report('PROVISIONED')).toMatchObject({ held: false });
    await node.report('PROVISIONED');
    return node;
  };
  return { ...site, repeating };
}

test.for(['queued', 'configured'])(
  'a %s node keeps its lease and stream until 30 s after its last keepalive',
  async (state) => {
    const { clock, registry, boot, repeating } = await start();
    const node = state === 'queued' ? boot('n1') : await repeating('n1');
    if (state === 'queued') await node.report('STARTUP');
    for (let count = 0; count < 6; count++) {
      await clock.advance(10_000);
      registry.receiveKeepalive(node);
    }
    await clock.advance(29_000);
    expect(node.isHeld()).toBe(true);
    registry.receiveKeepalive(boot('n1'));
    await clock.advance(3_000);
    expect(registry.leaseOf(node.identity)).toBeUndefined();
    expect(node.isHeld()).toBe(false);
  },
);

test('a repeating node keeps its name while it lives, and loses it after one missed repeat', async () => {
  const { clock, registry, events, boot, repeating } = await start();
  const node = await repeating('n1');
  const newcomer = boot('n1');
  await newcomer.report('STARTUP');
  await clock.advance(1_000);
  expect(events).toContain('CONFLICT n1');
  node.lose();
  await newcomer.report();
  await clock.advance(17_000);
  expect(registry.leaseOf(node.identity)?.bootId).toBe(newcomer.bootId);
});

test('repeating nodes leave a quarter of the pool free, and give way to new and wanted nodes', async () => {
  const { clock, switchboard, boot, repeating } = await start({ max_streams: 4 });
  const nodes = [];
  for (const name of ['n1', 'n2', 'n3', 'n4']) nodes.push(await repeating(name));
  expect(nodes.map((node) => node.isHeld())).toEqual([true, true, true, false]);
  await clock.advance(1_000);
  for (const name of ['new1', 'new2'])
    expect(await boot(name).report('STARTUP')).toMatchObject({ held: true });
  const wanted = nodes[3] ?? expect.fail();
  switchboard.callIn(wanted.identity, 0);
  await wanted.report('PROVISIONED');
  expect(nodes.map((node) => node.isHeld())).toEqual([false, false, true, true]);
});

test('a node that repeats rarely holds no stream', async () => {
  const { repeating } = await start({ report_interval: '2m' });
  expect((await repeating('n1')).isHeld()).toBe(false);
});

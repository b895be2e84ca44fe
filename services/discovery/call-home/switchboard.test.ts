import { expect, test } from 'vitest';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { keyFingerprint } from '../../../shared/trust/node-key.ts';
import { startSwitchboard as start } from '../../../test/support/harnesses/switchboard-harness.ts';

test('offers a node only while it holds a stream, and tells a waiting node when to try again', async () => {
  const { events, switchboard, boot, pass, snapshot } = await start({ max_streams: 1 });
  const [first, second] = [boot('n1'), boot('n2')];
  await first.report('STARTUP');
  expect(await second.report('STARTUP')).toEqual({ held: false, nextReportMs: 1000 });
  await pass(60, first, second);
  expect(events).toEqual(['STARTUP n1', 'SIGHTED n1']);
  expect(snapshot()).toEqual(['n1']);
  expect(second.tunnel()).toBe('NODE_WAITING');

  switchboard.release(first, 3_600_000);
  expect(first.isHeld()).toBe(false);
  await pass(130, first, second);
  expect(events.slice(2)).toEqual(['STARTUP n2', 'SIGHTED n2', 'SIGHTED n2']);
});

test('a stream does not give way while it has a tunnel, and does after stream_idle_timeout', async () => {
  const { switchboard, boot, pass } = await start({ max_streams: 1, stream_idle_timeout: '1m' });
  const [first, second] = [boot('n1'), boot('n2')];
  await first.report();
  const tunnel = first.tunnel();
  switchboard.release(first, 1000);
  await pass(120, second, first);
  expect([first.isHeld(), second.isHeld()]).toEqual([true, false]);
  if (typeof tunnel !== 'string') tunnel.close();
  await pass(50, second, first);
  expect(first.isHeld()).toBe(true);
  await pass(30, second, first);
  expect([first.isHeld(), second.isHeld()]).toEqual([false, true]);
});

test('keeps a stream beyond the idle timeout while the provisioner works through older ones', async () => {
  const { clock, boot, pass } = await start({ max_streams: 3, stream_idle_timeout: '1m' });
  const nodes = [boot('n1'), boot('n2'), boot('n3'), boot('n4')] as const;
  for (const node of nodes) {
    await node.report();
    await clock.advance(1);
  }
  for (const node of nodes.slice(0, 2)) {
    await pass(50, ...nodes);
    node.tunnel();
  }
  await pass(50, ...nodes);
  expect(nodes[2].isHeld()).toBe(true);
  await pass(20, ...nodes);
  expect(nodes[2].isHeld()).toBe(false);
});

test('keeps the place of a lost stream for a moment, also if the node returns from another address', async () => {
  const { clock, events, boot } = await start({ max_streams: 1 });
  const [first, second] = [boot('n1'), boot('n2')];
  await first.report();
  first.lose();
  expect(first.tunnel()).toBe('NODE_RECONNECTING');
  expect((await second.report()).held).toBe(false);
  expect((await first.report('ALIVE', { from: '192.0.2.9' })).held).toBe(true);
  first.lose();
  await clock.advance(5000);
  expect((await second.report()).held).toBe(true);
  expect(events).not.toContain('CONFLICT n1');
});

test('holds configured nodes only with keep-open and in their own pool, and renews their leases', async () => {
  const { registry, boot, pass } = await start({ max_streams: 1, max_keep_open_streams: 1 });
  const [closing, kept, excess, waiting] = [boot('n1'), boot('n2'), boot('n3'), boot('n4')];
  await closing.report('PROVISIONED');
  await kept.report('PROVISIONED', { keepOpen: true });
  await excess.report('PROVISIONED', { keepOpen: true });
  await waiting.report();
  expect([closing, kept, excess, waiting].map((node) => node.isHeld())).toEqual([false, true, false, true]);
  expect(closing.tunnel()).toBe('NODE_CLOSED');
  await pass(900);
  expect(registry.configuredCount).toBe(1);
  // The last node stopped reporting, so it lost its lease and with it its stream.
  expect([kept.isHeld(), waiting.isHeld()]).toEqual([true, false]);
});

test('a waiting node keeps its identity while it reports, and loses it to a new boot when it stops', async () => {
  const { clock, events, registry, boot } = await start({ max_streams: 1 });
  await boot('n0').report();
  const [incumbent, newcomer] = [boot('n1'), boot('n1')];
  await incumbent.report();
  await newcomer.report();
  await clock.advance(1000);
  await incumbent.report();
  await clock.advance(200);
  expect(events.at(-1)).toBe('CONFLICT n1');
  await newcomer.report();
  await clock.advance(10_000);
  // The shared source address does not make the newcomer a reboot, so the incumbent must first miss a report.
  expect(registry.leaseOf(newcomer.identity)?.bootId).toBe(incumbent.bootId);
  await clock.advance(15_000);
  expect(registry.leaseOf(newcomer.identity)?.bootId).toBe(newcomer.bootId);
  expect(incumbent.tunnel()).toBe('NODE_REBOOTED');
});

test("ends a boot's held stream if a second stream of that boot is refused", async () => {
  const { boot } = await start({ max_keep_open_streams: 0 });
  const node = boot('n1');
  await node.report();
  await node.report('PROVISIONED', { onNewStream: true });
  expect(node.isHeld()).toBe(false);
});

test('keeps the stream of a configured node that reconnects just before its lease expires', async () => {
  const { clock, boot } = await start({});
  const node = boot('n1');
  await node.report('PROVISIONED', { keepOpen: true });
  node.lose();
  await clock.advance(29_500);
  expect(node.reconnect().held).toBe(true);
  await clock.advance(5000);
  expect(node.isHeld()).toBe(true);
});

test('a binding that contradicts a lease ends its stream', async () => {
  const { registry, boot, pass } = await start({});
  const node = boot('n1');
  await node.report('PROVISIONED', { keepOpen: true });
  expect(node.isHeld()).toBe(true);
  registry.bind({
    identity: node.identity,
    nodeKey: undefined,
    retired: true,
    rebindableForMs: 0,
    announce: false,
  });
  await pass(10);
  expect(node.isHeld()).toBe(false);
  expect(node.tunnel()).toBeTypeOf('string');
});

test('a configured node that a provisioner wanted gets a spare stream for a while', async () => {
  const { boot, pass } = await start({});
  const node = boot('n1');
  await node.report('PROVISIONED');
  expect(node.tunnel()).toBe('NODE_CLOSED');
  await node.report('PROVISIONED');
  await pass(20);
  expect(node.isHeld()).toBe(true);
  await pass(40);
  expect(node.isHeld()).toBe(false);
});

test('a wanted node does not take the place of a node that waits to be provisioned', async () => {
  const { boot } = await start({ max_streams: 1 });
  const [wanted, waiting] = [boot('n1'), boot('n2')];
  await wanted.report('PROVISIONED');
  await waiting.report();
  wanted.tunnel();
  await wanted.report('PROVISIONED');
  expect([wanted.isHeld(), waiting.isHeld()]).toEqual([false, true]);
});

const enrolled = { updateRunId: undefined, renewalDue: false, routine: true, trustedCas: [], caStatement: 0 };
const nodeKey = keyFingerprint(Buffer.alloc(32));
const checkingIn = (changes: Partial<CheckIn> = {}) => ({
  extra: { nodeKey, checkIn: { ...enrolled, ...changes } },
});

test('calling in tells a node that is due from one that is overdue, and its stream gives way to a new machine', async () => {
  const { switchboard, boot, pass } = await start({ max_streams: 1 });
  const [node, kept, fresh] = [boot('n1'), boot('n2'), boot('n3')];
  const presence = () => [node, kept].map(({ identity }) => switchboard.callIn(identity, 0));
  await node.report('PROVISIONED', checkingIn());
  await kept.report('PROVISIONED', { ...checkingIn(), keepOpen: true });
  expect(presence()).toEqual(['EXPECTED', 'CONNECTED']);
  await node.report('PROVISIONED', checkingIn());
  kept.lose();
  await pass(10);
  expect(presence()).toEqual(['CONNECTED', 'OVERDUE']);
  await fresh.report();
  expect([fresh.isHeld(), ...presence()]).toEqual([true, 'EXPECTED', 'OVERDUE']);
  await pass(700);
  expect(presence()).toEqual(['OVERDUE', 'OVERDUE']);
});

test('a node that was called in waits for a place, and takes one that is no longer needed', async () => {
  const { switchboard, boot, pass } = await start({ max_streams: 1 });
  const first = boot('n1');
  const second = boot('n2');
  for (const node of [first, second]) {
    await node.report('PROVISIONED', checkingIn());
    switchboard.callIn(node.identity, 0);
    expect(switchboard.lacksPlace(node.identity)).toBe(false);
    await node.report('PROVISIONED', checkingIn());
  }
  expect([first.isHeld(), second.isHeld(), switchboard.lacksPlace(second.identity)]).toEqual([
    true,
    false,
    true,
  ]);
  await pass(50);
  await second.report('PROVISIONED', checkingIn());
  expect([first.isHeld(), second.isHeld(), switchboard.lacksPlace(second.identity)]).toEqual([
    false,
    true,
    false,
  ]);
});

test('a node that was called in takes the place of a released machine, and gives way to a renewal', async () => {
  const { switchboard, boot, pass } = await start({ max_streams: 1 });
  const deferred = boot('n1');
  const called = boot('n2');
  const renewing = boot('n3');
  await deferred.report();
  expect(switchboard.callInStreams).toBe(0);
  switchboard.release(deferred, 60_000);
  expect(switchboard.callInStreams).toBe(1);
  await called.report('PROVISIONED', checkingIn());
  switchboard.callIn(called.identity, 0);
  await called.report('PROVISIONED', checkingIn());
  expect([deferred.isHeld(), called.isHeld()]).toEqual([false, true]);
  await pass(10);
  await renewing.report('PROVISIONED', checkingIn({ renewalDue: true }));
  expect([renewing.isHeld(), called.isHeld(), switchboard.lacksPlace(called.identity)]).toEqual([
    true,
    false,
    true,
  ]);
});

test('a new instance expects an unknown node that last checked in before its start, for two intervals', async () => {
  const { switchboard, boot, pass } = await start({});
  const presence = () =>
    [10_000, 3_600_000].map((silentMs) => switchboard.callIn(boot('n1').identity, silentMs));
  await pass(600);
  expect(presence()).toEqual(['OVERDUE', 'EXPECTED']);
  await pass(200);
  expect(presence()).toEqual(['OVERDUE', 'OVERDUE']);
});

test('repeated reports become CHECKED_IN, and keep the retained event current', async () => {
  const { clock, events, registry, boot } = await start({});
  const node = boot('n1');
  const activationFailure = { runId: newRunId(), message: 'failed' };
  await node.report('PROVISIONED', { extra: { nodeKey, activationFailure } });
  await node.report('PROVISIONED', { extra: { nodeKey, activationFailure } });
  expect([...registry.provisionedEvents()]).toMatchObject([{ node: { activationFailure } }]);
  await clock.advance(20_000);
  expect(await node.report('PROVISIONED', checkingIn())).toEqual({ held: false, nextReportMs: 300_000 });
  expect(events).toEqual(['PROVISIONED n1', 'CHECKED_IN n1']);
  const current = { checkIn: enrolled, activationFailure: undefined };
  expect([...registry.provisionedEvents()]).toMatchObject([{ type: 'PROVISIONED', node: current }]);
});

test('spreads a burst of routine check-ins, which do not slow other nodes', async () => {
  const { boot } = await start({ max_reports_per_second: 10 });
  const seconds = new Set<number>();
  for (let index = 0; index < 600; index++)
    seconds.add((await boot(`n${index}`).report('PROVISIONED', checkingIn())).nextReportMs / 1000);
  expect([Math.min(...seconds), seconds.size > 200, Math.max(...seconds) < 600]).toEqual([300, true, true]);
  expect((await boot('new').report('STARTUP')).nextReportMs).toBe(10_000);
});

test('a node that is due holds a spare place for a while, and gives way to a new node', async () => {
  const { clock, boot } = await start({ max_streams: 1 });
  const [due, fresh] = [boot('n1'), boot('n2')];
  const report = () => due.report('PROVISIONED', checkingIn({ renewalDue: true }));
  await report();
  await clock.advance(59_000);
  expect(due.isHeld()).toBe(true);
  await clock.advance(2_000);
  expect(due.isHeld()).toBe(false);
  await report();
  await clock.advance(1_000);
  await fresh.report('STARTUP');
  await report();
  expect([due.isHeld(), fresh.isHeld()]).toEqual([false, true]);
});

test.each([
  ['the same key replaces a streamless', nodeKey, false, true],
  ['the same key does not replace a connected', nodeKey, true, false],
  ['another key does not replace a streamless', keyFingerprint(Buffer.alloc(32, 1)), false, false],
])('a boot with %s configured node at once', async (_name, key, keepOpen, replaces) => {
  const { clock, registry, boot } = await start({});
  const [first, second] = [boot('n1'), boot('n1')];
  await first.report('PROVISIONED', { ...checkingIn(), keepOpen });
  await second.report('PROVISIONED', { extra: { nodeKey: key } });
  await clock.advance(replaces ? 0 : 10_000);
  expect(registry.leaseOf(first.identity)?.bootId).toBe((replaces ? second : first).bootId);
});

test('forgets a configured node without a stream after its lease has ended', async () => {
  const { switchboard, boot, pass } = await start({});
  const node = boot('n1');
  await node.report('PROVISIONED');
  await pass(20);
  expect(switchboard.find(node)).toBeDefined();
  await pass(50);
  expect(switchboard.find(node)).toBeUndefined();
});

test('keeps the lease of a configured node that gets a stream after a time without one', async () => {
  const { registry, boot, pass } = await start({});
  const node = boot('n1');
  await node.report('PROVISIONED');
  await pass(10);
  await node.report('PROVISIONED', { keepOpen: true });
  await pass(90);
  expect([node.isHeld(), registry.configuredCount]).toEqual([true, 1]);
});

import { expect, test } from 'vitest';
import { keyFingerprint } from '../../../shared/trust/node-key.ts';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import { identity as parse } from '../../../test/support/node-events.ts';
import type { NameBinding } from './bindings.ts';

const identity = parse('n1');
const [own, other] = [{ nodeKey: keyFingerprint(Buffer.of(1)) }, { nodeKey: keyFingerprint(Buffer.of(2)) }];

function start() {
  const harness = new RegistryHarness();
  const { registry } = harness;
  const bind = (over: Partial<NameBinding> = {}) =>
    registry.bind({ identity, ...own, rebindableForMs: 0, retired: false, announce: false, ...over });
  const access = () => [own, other, {}].map((key) => registry.bindings.accessOf({ identity, ...key }));
  const [node, stranger] = [harness.boot('n1', '10.0.0.1:7430'), harness.boot('n1', '10.0.0.2:7430')];
  return { harness, registry, bind, access, node, stranger };
}

test.each([other, {}])('a binding evicts the lease of a machine with %j, and the node regains it', (key) => {
  const { harness, bind, node, stranger } = start();
  harness.report(stranger, 'STARTUP', key);
  bind();
  expect(harness.report(stranger, 'ALIVE', key)).toMatchObject({ reason: 'KEY_MISMATCH' });
  harness.report(node, 'STARTUP', own);
  expect(harness.takeEvents()).toEqual([
    'STARTUP n1 at 10.0.0.2',
    'EXPIRED n1 at 10.0.0.2',
    'STARTUP n1 at 10.0.0.1',
  ]);
});

test('a contender that waited for a probe does not get a name that was bound meanwhile', async () => {
  const { harness, registry, bind, node, stranger } = start();
  harness.report(node, 'STARTUP', own);
  harness.prober.hold();
  harness.report(stranger, 'STARTUP', other);
  bind();
  harness.prober.place(node.address, undefined);
  harness.prober.release();
  await settle();
  await harness.advance(20_000);
  expect(harness.prober.probed).toContain(node.address);
  expect(registry.leaseOf(identity)?.nodeKey).toBe(own.nodeKey);
});

test.each([
  ['keeps', {}, 1],
  ['drops', other, 0],
  ['drops', { retired: true }, 0],
  ['drops', { nodeKey: undefined }, 0],
])("%s an enrolled node's lease and retained event after the binding %j", (_, change, left) => {
  const { harness, registry, bind, node } = start();
  bind();
  harness.report(node, 'PROVISIONED', { ...own, enrolled: true });
  bind(change);
  expect([registry.configuredCount, [...registry.provisionedEvents()].length]).toEqual([left, left]);
});

test('a withdrawn token ends a lease only if the name is not bound', () => {
  const { harness, registry, bind, node } = start();
  const token = {} as never;
  harness.report(node, 'STARTUP', { ...own, token });
  harness.report(harness.boot('n2', '10.0.0.3:7430'), 'STARTUP', { ...other, token });
  bind();
  registry.removeWithdrawn(() => true);
  expect([...registry.live()].map((lease) => lease.identity)).toEqual(['n1']);
});

test.each([
  ['ends if it has shown no token', undefined, 0],
  ['stays if its first report had a valid token', {} as never, 1],
])('the lease of a freed name %s', (_, token, left) => {
  const { harness, registry, bind, node } = start();
  harness.report(node, 'STARTUP', { ...own, token });
  bind();
  harness.report(node, 'ALIVE', own);
  bind({ nodeKey: undefined });
  registry.removeWithdrawn((each) => each === undefined);
  expect(registry.liveCount).toBe(left);
});

test('announces the holder again on request', () => {
  const { harness, bind, node } = start();
  harness.report(node, 'PROVISIONED', own);
  bind();
  bind({ announce: true });
  expect(harness.takeEvents()).toEqual(['PROVISIONED n1 at 10.0.0.1', 'PROVISIONED n1 at 10.0.0.1']);
});

test('a rebind window admits another key, but no keyless machine, until it ends', async () => {
  const { harness, registry, bind, access, stranger } = start();
  bind({ rebindableForMs: 5_000 });
  expect(access()).toEqual(['BOUND', 'OPEN', 'KEY_MISMATCH']);
  harness.report(stranger, 'STARTUP', other);
  expect(registry.liveCount).toBe(1);
  await harness.clock.advance(5_000);
  registry.removeWithdrawn(() => false);
  expect(access()).toEqual(['BOUND', 'KEY_MISMATCH', 'KEY_MISMATCH']);
  expect(registry.liveCount).toBe(0);
});

test('an entry expires an hour after it was last sent', async () => {
  const { harness, bind, access } = start();
  for (let sent = 0; sent < 2; sent++) {
    bind({ retired: true });
    await harness.clock.advance(3_599_000);
  }
  expect(access()).toEqual(['NODE_RETIRED', 'NODE_RETIRED', 'NODE_RETIRED']);
  await harness.clock.advance(2_000);
  expect(access()).toEqual(['OPEN', 'OPEN', 'OPEN']);
});

test('an entry with a shorter TTL frees the name when that ends', async () => {
  const { harness, bind, access } = start();
  bind({ expiresInMs: 5_000 });
  await harness.clock.advance(4_999);
  expect(access()).toEqual(['BOUND', 'KEY_MISMATCH', 'KEY_MISMATCH']);
  await harness.clock.advance(1);
  expect(access()).toEqual(['OPEN', 'OPEN', 'OPEN']);
});

test.each([
  [{}, 3_600_000],
  [{ expiresInMs: 5_000 }, 5_000],
])("an enrolled node's lease ends as soon as the entry %j expires", async (change, ttlMs) => {
  const { harness, registry, bind, node } = start();
  bind();
  harness.report(node, 'PROVISIONED', { ...own, enrolled: true });
  registry.removeWithdrawn(() => false);
  bind(change);
  for (const [ms, left] of [
    [ttlMs - 1, 1],
    [1, 0],
  ] as const) {
    await harness.clock.advance(ms);
    registry.removeWithdrawn(() => false);
    expect(registry.configuredCount).toBe(left);
  }
});

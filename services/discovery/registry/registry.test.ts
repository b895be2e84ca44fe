import { describe, expect, it } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { announcement, leaseMs, RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';

describe('a node in provisioning mode', () => {
  it('emits STARTUP and stays live while it reports', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP');
    expect(harness.takeEvents()).toEqual(['STARTUP a.example at 10.0.0.1']);
    for (let minute = 0; minute < 10; minute++) {
      await harness.advance(10_000);
      harness.report(node, 'ALIVE');
    }
    expect(harness.takeEvents()).toEqual([]);
    expect(harness.registry.liveCount).toBe(1);
  });

  it('emits SIGHTED if its first report is ALIVE', () => {
    const harness = new RegistryHarness();
    harness.report(harness.boot('a.example'), 'ALIVE');
    expect(harness.takeEvents()).toEqual(['SIGHTED a.example at 10.0.0.1']);
  });

  it('expires once, within a second of the end of its lease', async () => {
    const harness = new RegistryHarness();
    harness.report(harness.boot('a.example'), 'STARTUP');
    harness.takeEvents();
    await harness.advance(leaseMs - 1000);
    expect(harness.takeEvents()).toEqual([]);
    await harness.advance(2000);
    expect(harness.takeEvents()).toEqual(['EXPIRED a.example at 10.0.0.1']);
    await harness.advance(600_000);
    expect(harness.takeEvents()).toEqual([]);
    expect(harness.registry.liveCount).toBe(0);
  });

  it('does not expire because this process stalled', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP');
    harness.takeEvents();
    await harness.clock.advance(3_600_000);
    harness.registry.tick();
    expect(harness.takeEvents()).toEqual([]);
    harness.report(node, 'ALIVE');
    await harness.advance(leaseMs - 1000);
    expect(harness.registry.liveCount).toBe(1);
  });

  it('is sighted exactly once per interval', async () => {
    const harness = new RegistryHarness({ slots: 7 });
    const nodes = Array.from({ length: 200 }, (_, index) =>
      harness.boot(`n${index}.example`, `10.0.1.${index}:7430`),
    );
    for (const node of nodes) harness.report(node, 'STARTUP');
    harness.takeEvents();
    let sighted = 0;
    const maxPerSlot = Math.max(...Array.from({ length: 7 }, (_, slot) => harness.registry.sightSlot(slot)));
    for (const { type } of harness.events) if (type === 'SIGHTED') sighted++;
    expect(sighted).toBe(200);
    expect(new Set(harness.takeEvents()).size).toBe(200);
    expect(maxPerSlot).toBeLessThan(60);
  });

  it('has the version, labels and component of its last report', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP', { version: '1.0.0', labels: { rack: 'r1' } });
    harness.report(node, 'ALIVE', { version: '1.0.1', labels: { rack: 'r2' }, component: 'other' });
    const [lease] = harness.registry.live();
    expect(lease).toMatchObject({ version: '1.0.1', labels: { rack: 'r2' }, component: 'other' });
  });

  it('emits STARTUP and UPGRADED once per boot', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    for (const type of ['STARTUP', 'STARTUP', 'UPGRADED', 'UPGRADED', 'STARTUP'] as const) {
      harness.report(node, type);
    }
    expect(harness.takeEvents()).toEqual(['STARTUP a.example at 10.0.0.1', 'UPGRADED a.example at 10.0.0.1']);
  });
});

describe('a report', () => {
  it('gets the same reply and emits nothing if it is resent', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP');
    const again = announcement(node, 'STARTUP', { reply: { leaseMs: 1, nextReportMs: 1 } });
    harness.takeEvents();
    expect(harness.registry.submit(again)).toEqual({
      kind: 'ACCEPTED',
      reply: { leaseMs, nextReportMs: 10_000 },
    });
    expect(harness.takeEvents()).toEqual([]);
  });

  it('is refused if its sequence is lower, or reused with different content', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP', { sequence: 5n });
    expect(harness.report(node, 'ALIVE', { sequence: 4n })).toMatchObject({ reason: 'SEQUENCE_STALE' });
    expect(harness.report(node, 'ALIVE', { sequence: 5n })).toMatchObject({ reason: 'SEQUENCE_REUSED' });
    expect(harness.report(node, 'ALIVE', { sequence: 9n })).toMatchObject({ kind: 'ACCEPTED' });
  });

  it('of the same boot with another certificate is refused', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP', { certificateSha256: 'aa' });
    const outcome = harness.report(node, 'SHUTDOWN', { certificateSha256: 'bb' });
    expect(outcome).toMatchObject({ kind: 'REFUSED', reason: 'CERTIFICATE_MISMATCH' });
    expect(harness.registry.liveCount).toBe(1);
  });

  it('can be prechecked before its address is known', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    const report = (sequence: bigint, type: 'ALIVE' | 'SHUTDOWN' = 'ALIVE') => {
      node.sequence = sequence;
      return { ...announcement(node, type), port: 7430, host: '' };
    };
    expect(harness.registry.precheck(report(3n))).toMatchObject({ kind: 'NEW', urgent: false });
    harness.report(node, 'ALIVE', { sequence: 3n });
    expect(harness.registry.precheck(report(3n))).toMatchObject({ kind: 'ACCEPTED' });
    expect(harness.registry.precheck(report(2n))).toMatchObject({ reason: 'SEQUENCE_STALE' });
    expect(harness.registry.precheck(report(4n))).toMatchObject({ kind: 'NEW', urgent: false });
    expect(harness.registry.precheck(report(4n, 'SHUTDOWN'))).toMatchObject({ kind: 'NEW', urgent: true });
  });

  it('is urgent if its lease is about to expire', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP');
    await harness.advance(21_000);
    node.sequence++;
    const report = { ...announcement(node, 'ALIVE'), port: 7430, host: '' };
    expect(harness.registry.precheck(report)).toMatchObject({ kind: 'NEW', urgent: true });
  });
});

describe('a node that shuts down', () => {
  it('is removed at once, and delayed reports do not revive it', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP');
    node.sequence = 5n;
    harness.registry.submit(announcement(node, 'SHUTDOWN'));
    expect(harness.takeEvents()).toEqual(['STARTUP a.example at 10.0.0.1', 'SHUTDOWN a.example at 10.0.0.1']);
    expect(harness.registry.liveCount).toBe(0);
    expect(harness.report(node, 'ALIVE', { sequence: 4n })).toMatchObject({ reason: 'SEQUENCE_STALE' });
    await harness.advance(60_000);
    expect(harness.takeEvents()).toEqual([]);
  });

  it('emits one SHUTDOWN even if it reports two', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP');
    harness.report(node, 'SHUTDOWN');
    harness.report(node, 'SHUTDOWN');
    expect(harness.takeEvents().filter((event) => event.startsWith('SHUTDOWN'))).toHaveLength(1);
  });

  it('passes the lease to its next boot without a probe', () => {
    const harness = new RegistryHarness();
    const first = harness.boot('a.example');
    harness.report(first, 'STARTUP');
    harness.report(first, 'SHUTDOWN');
    harness.takeEvents();
    harness.report(harness.boot('a.example'), 'PROVISIONED');
    expect(harness.takeEvents()).toEqual(['PROVISIONED a.example at 10.0.0.1']);
    expect(harness.prober.probed).toEqual([]);
  });

  it('can boot at another address after the reservation for the old address ends', async () => {
    const harness = new RegistryHarness();
    const first = harness.boot('a.example');
    harness.report(first, 'STARTUP');
    harness.report(first, 'SHUTDOWN');
    harness.takeEvents();
    const moved = harness.boot('a.example', '10.0.0.2:7430');
    expect(harness.report(moved, 'STARTUP').kind).toBe('ACCEPTED');
    await harness.advance(31_000);
    expect(harness.takeEvents()).toEqual([]);
    harness.report(moved, 'ALIVE');
    expect(harness.takeEvents()).toEqual(['SIGHTED a.example at 10.0.0.2']);
  });

  it('emits nothing if it was unknown, and delayed reports do not add it', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'SHUTDOWN', { sequence: 5n });
    expect(harness.report(node, 'ALIVE', { sequence: 4n })).toMatchObject({ reason: 'SEQUENCE_STALE' });
    expect(harness.takeEvents()).toEqual([]);
    expect(harness.registry.liveCount).toBe(0);
  });
});

describe('a configured node', () => {
  it('emits one PROVISIONED however often it repeats the report', async () => {
    const harness = new RegistryHarness({ provisionedRetentionMs: 20_000 });
    const node = harness.boot('a.example');
    const { eventId, runId } = announcement(node, 'PROVISIONED');
    for (let repeat = 0; repeat < 60; repeat++) {
      harness.report(node, 'PROVISIONED', { eventId, runId });
      await harness.advance(10_000);
    }
    expect(harness.takeEvents()).toEqual(['PROVISIONED a.example at 10.0.0.1']);
  });

  it('emits one PROVISIONED if it repeats the same content with new event IDs', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    const { runId } = announcement(node, 'PROVISIONED');
    for (let repeat = 0; repeat < 5; repeat++) harness.report(node, 'PROVISIONED', { runId });
    expect(harness.takeEvents()).toEqual(['PROVISIONED a.example at 10.0.0.1']);
  });

  it('emits PROVISIONED again, once, if it regains its identity from another machine', async () => {
    const harness = new RegistryHarness();
    const [node, other] = [harness.boot('a.example'), harness.boot('a.example', '10.0.0.2:7430')];
    const { eventId, runId } = announcement(node, 'PROVISIONED');
    harness.report(node, 'PROVISIONED', { eventId, runId });
    await harness.advance(120_000);
    harness.report(other, 'STARTUP');
    harness.report(other, 'SHUTDOWN');
    await harness.advance(40_000);
    harness.takeEvents();
    for (let repeat = 0; repeat < 3; repeat++) harness.report(node, 'PROVISIONED', { eventId, runId });
    expect(harness.takeEvents()).toEqual(['PROVISIONED a.example at 10.0.0.1']);
  });

  it('is not live, and emits neither SIGHTED nor EXPIRED', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'STARTUP');
    harness.report(node, 'PROVISIONED');
    harness.report(node, 'ALIVE');
    harness.takeEvents();
    expect(harness.registry.liveCount).toBe(0);
    for (let slot = 0; slot < 10; slot++) harness.registry.sightSlot(slot);
    await harness.advance(600_000);
    expect(harness.takeEvents()).toEqual([]);
  });

  it('stays in snapshots for the retention period, even after it shuts down', async () => {
    const harness = new RegistryHarness({ provisionedRetentionMs: 300_000 });
    const node = harness.boot('a.example');
    harness.report(node, 'PROVISIONED');
    harness.report(node, 'SHUTDOWN');
    await harness.advance(299_000);
    expect([...harness.registry.provisionedEvents()]).toHaveLength(1);
    await harness.advance(2000);
    expect([...harness.registry.provisionedEvents()]).toHaveLength(0);
  });

  it.each([leaseMs / 2, leaseMs * 2])(
    'is retained until both its lease and a retention of %d ms have ended',
    async (provisionedRetentionMs) => {
      const harness = new RegistryHarness({ provisionedRetentionMs });
      harness.report(harness.boot('a.example'), 'PROVISIONED');
      const records = () =>
        harness.registry.configuredCount + [...harness.registry.provisionedEvents()].length;
      await harness.advance(Math.max(leaseMs, provisionedRetentionMs) - 1000);
      expect(records()).toBe(1);
      await harness.advance(2000);
      expect(records()).toBe(0);
    },
  );

  it('replaces its provisioning-mode boot even if that sent no SHUTDOWN', async () => {
    const harness = new RegistryHarness();
    harness.report(harness.boot('a.example'), 'STARTUP');
    harness.takeEvents();
    harness.report(harness.boot('a.example'), 'PROVISIONED');
    await settle();
    expect(harness.takeEvents()).toEqual(['PROVISIONED a.example at 10.0.0.1']);
    expect(harness.registry.liveCount).toBe(0);
    expect(harness.registry.configuredCount).toBe(1);
  });

  it('is still recognised by its boot after its lease expires', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example');
    harness.report(node, 'PROVISIONED');
    await harness.advance(60_000);
    harness.takeEvents();
    harness.report(node, 'ALIVE');
    expect(harness.takeEvents()).toEqual([]);
    expect(harness.registry.liveCount).toBe(0);
  });

  it('is evicted from snapshots oldest first at the limit', () => {
    const harness = new RegistryHarness({ maxNodes: 3 });
    for (const name of ['a', 'b', 'c', 'd']) {
      const node = harness.boot(name, `10.0.0.${name.charCodeAt(0)}:7430`);
      harness.report(node, 'PROVISIONED');
      harness.report(node, 'SHUTDOWN');
    }
    expect([...harness.registry.provisionedEvents()].map(({ node }) => node.identity)).toEqual([
      'b',
      'c',
      'd',
    ]);
  });
});

describe('node limits', () => {
  it('refuse a new node above max_nodes, but accept reports from known nodes', () => {
    const harness = new RegistryHarness({ maxNodes: 2 });
    const nodes = ['a', 'b', 'c'].map((name, index) => harness.boot(name, `10.0.0.${index}:7430`));
    const outcomes = nodes.map((node) => harness.report(node, 'STARTUP'));
    expect(outcomes.map((outcome) => outcome.kind)).toEqual(['ACCEPTED', 'ACCEPTED', 'REFUSED']);
    expect(outcomes[2]).toMatchObject({ reason: 'NODES_LIMIT', retryAfterMs: 10_000 });
    const [first] = nodes;
    if (first === undefined) throw new Error('no nodes');
    expect(harness.report(first, 'ALIVE').kind).toBe('ACCEPTED');
    harness.report(first, 'SHUTDOWN');
    const [, , third] = nodes;
    if (third === undefined) throw new Error('no nodes');
    expect(harness.report(third, 'STARTUP').kind).toBe('ACCEPTED');
  });

  it('count configured nodes separately, so that they do not block new ones', () => {
    const harness = new RegistryHarness({ maxNodes: 1 });
    expect(harness.report(harness.boot('a', '10.0.0.1:1'), 'PROVISIONED').kind).toBe('ACCEPTED');
    expect(harness.report(harness.boot('b', '10.0.0.2:1'), 'STARTUP').kind).toBe('ACCEPTED');
    expect(harness.report(harness.boot('c', '10.0.0.3:1'), 'PROVISIONED')).toMatchObject({
      reason: 'NODES_LIMIT',
    });
  });

  it('refuse a node above max_nodes_per_source until one from that source leaves', async () => {
    const harness = new RegistryHarness({ maxNodesPerSource: 2 });
    const from = { origin: '10.9.9.9' };
    const [a, b, c, other] = [1, 2, 3, 4].map((port) => harness.boot(`n${port}`, `10.9.9.9:${port}`));
    if (!a || !b || !c || !other) throw new Error('no nodes');
    harness.report(a, 'STARTUP', from);
    harness.report(b, 'STARTUP', from);
    expect(harness.report(c, 'STARTUP', from)).toMatchObject({ reason: 'SOURCE_NODES_LIMIT' });
    expect(harness.report(other, 'STARTUP', { origin: '10.8.8.8' }).kind).toBe('ACCEPTED');
    expect(harness.report(a, 'ALIVE', from).kind).toBe('ACCEPTED');
    harness.report(b, 'SHUTDOWN', from);
    expect(harness.report(c, 'STARTUP', from).kind).toBe('ACCEPTED');
    await harness.advance(120_000);
    expect(harness.report(b, 'ALIVE', from).kind).toBe('ACCEPTED');
  });

  it('stop a source at its limit from triggering probes of other nodes', () => {
    const harness = new RegistryHarness({ maxNodesPerSource: 1 });
    harness.report(harness.boot('a', '10.0.0.1:1'), 'STARTUP');
    harness.report(harness.boot('mine', '10.9.9.9:1'), 'STARTUP');
    const intruder = harness.boot('a', '10.9.9.9:2');
    expect(harness.report(intruder, 'STARTUP')).toMatchObject({ reason: 'SOURCE_NODES_LIMIT' });
    expect(harness.prober.probed).toEqual([]);
  });
});

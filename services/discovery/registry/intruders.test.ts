// Tests the registry against an intruder that has the fleet's token and captured reports. It can invent boot IDs
// and certificates, but can sign only with its own keys.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { newBootId } from '../../../shared/model/identity.ts';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import {
  announcement,
  type Boot,
  RegistryHarness,
} from '../../../test/support/harnesses/registry-harness.ts';
import { type Announcement, reportTypes } from '../model/announcement.ts';

const home = '10.0.0.1:7430';
const elsewhere = '10.6.6.6:7430';
const maxSequence = 2n ** 64n - 1n;
const at = ' a.example at 10.0.0.1';
const conflict = `CONFLICT${at}`;

/** Sets up a registry in which a node with certificate `c1` holds the lease. */
function setUp() {
  const harness = new RegistryHarness();
  const node = harness.boot('a.example', home, 'c1');
  harness.report(node, 'STARTUP');
  harness.takeEvents();
  return { harness, node };
}

/** Submits a report from the intruder, whose agent also responds to probes. */
function intrude(harness: RegistryHarness, boot: Boot, type: Announcement['type'], sequence = maxSequence) {
  harness.prober.place(elsewhere, boot);
  return harness.registry.submit(announcement({ ...boot, address: elsewhere, sequence }, type));
}

function holder(harness: RegistryHarness) {
  const [lease] = harness.registry.live();
  return lease && { address: lease.address, certificate: lease.certificateSha256 };
}

describe.each(reportTypes)('%s for the identity of a live node', (type) => {
  it('from the boot of an intruder leaves the lease unchanged and causes a CONFLICT', async () => {
    const { harness, node } = setUp();
    const intruder = harness.unreachableBoot('a.example', elsewhere, 'c6');
    intrude(harness, intruder, type);
    await harness.advance(20_000);
    expect(harness.events).toMatchObject([
      {
        type: 'CONFLICT',
        node: { address: home },
        newcomer: { address: elsewhere, certificateSha256: 'c6' },
      },
    ]);
    expect(harness.report(node, 'ALIVE').kind).toBe('ACCEPTED');
    expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
  });

  it("with the node's boot ID is refused and causes a CONFLICT", async () => {
    const { harness, node } = setUp();
    const outcome = intrude(harness, { ...node, certificateSha256: 'c6' }, type);
    expect(outcome).toMatchObject({ kind: 'REFUSED', reason: 'CERTIFICATE_MISMATCH' });
    await harness.advance(20_000);
    expect(harness.events).toMatchObject([
      { type: 'CONFLICT', node: { certificateSha256: 'c1' }, newcomer: { certificateSha256: 'c6' } },
    ]);
    expect(harness.report(node, 'ALIVE').kind).toBe('ACCEPTED');
    expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
  });

  it('that was intercepted and sent from another address leaves the lease unchanged', async () => {
    const { harness, node } = setUp();
    const captured = announcement({ ...node, sequence: 2n }, type);
    harness.registry.submit({ ...captured, address: elsewhere, origin: elsewhere });
    await harness.advance(20_000);
    expect(harness.takeEvents()).toEqual([conflict]);
    expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
    expect(harness.registry.submit(captured).kind).toBe('ACCEPTED');
  });

  it('that was signed by a previous boot leaves the lease unchanged', async () => {
    const { harness, node } = setUp();
    const next = harness.boot('a.example', home, 'c2');
    harness.report(next, 'STARTUP');
    await settle();
    harness.takeEvents();
    intrude(harness, node, type, 1n);
    intrude(harness, node, type, 2n);
    await harness.advance(20_000);
    expect(harness.takeEvents().filter((event) => event !== conflict)).toEqual([]);
    expect(harness.report(next, 'ALIVE').kind).toBe('ACCEPTED');
    expect(holder(harness)).toEqual({ address: home, certificate: 'c2' });
  });

  it('with the boot ID of a newcomer and another certificate does not block the newcomer', async () => {
    const { harness } = setUp();
    harness.prober.hold();
    const next = harness.unreachableBoot('a.example', '10.0.0.2:7430', 'c2');
    harness.report(next, 'STARTUP');
    harness.prober.place(home, undefined);
    intrude(harness, { ...next, certificateSha256: 'c6' }, 'SHUTDOWN');
    harness.prober.release();
    await harness.advance(16_000);
    expect(holder(harness)).toEqual({ address: '10.0.0.2:7430', certificate: 'c2' });
    expect(intrude(harness, { ...next, certificateSha256: 'c6' }, type)).toMatchObject({ kind: 'REFUSED' });
    expect(harness.report(next, 'ALIVE').kind).toBe('ACCEPTED');
  });
});

it('a report replayed from another address gets the same reply and changes nothing', async () => {
  const { harness, node } = setUp();
  const captured = announcement({ ...node, sequence: 2n }, 'ALIVE');
  const reply = harness.registry.submit(captured);
  const again = { ...captured, address: elsewhere, reply: { leaseMs: 1, nextReportMs: 1 } };
  expect(harness.registry.submit(again)).toEqual(reply);
  await settle();
  expect(harness.takeEvents()).toEqual([]);
  expect(harness.prober.probed).toEqual([]);
});

describe('an intruder that reports constantly', () => {
  it('does not get the lease when the node reboots', async () => {
    const { harness } = setUp();
    const intruder = harness.unreachableBoot('a.example', elsewhere, 'c6');
    for (let second = 0; second < 12; second++) {
      intrude(harness, intruder, 'ALIVE', BigInt(second + 1));
      await harness.advance(1000);
      if (second === 6) harness.report(harness.boot('a.example', home, 'c2'), 'STARTUP');
    }
    expect(holder(harness)).toEqual({ address: home, certificate: 'c2' });
  });

  it('does not get the lease when the node moves', async () => {
    const { harness, node } = setUp();
    const intruder = harness.unreachableBoot('a.example', elsewhere, 'c6');
    for (let second = 0; second < 12; second++) {
      intrude(harness, intruder, 'ALIVE', BigInt(second + 1));
      await harness.advance(1000);
      if (second !== 6) continue;
      harness.prober.place(home, undefined);
      harness.prober.place('10.0.0.9:7430', node);
      harness.report({ ...node, address: '10.0.0.9:7430' }, 'ALIVE');
    }
    expect(holder(harness)).toEqual({ address: '10.0.0.9:7430', certificate: 'c1' });
  });

  it("causes few probes and events, even with many certificates and the node's boot ID", async () => {
    const { harness, node } = setUp();
    for (let second = 0; second < 60; second++) {
      for (let index = 0; index < 20; index++) {
        intrude(harness, { ...node, certificateSha256: `c6 ${second} ${index}` }, 'ALIVE');
      }
      harness.report(node, 'ALIVE');
      await harness.advance(1000);
    }
    expect(harness.prober.probed.length).toBeLessThanOrEqual(13);
    expect(harness.takeEvents().length).toBeLessThanOrEqual(13);
    expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
  });

  it('cannot advance the sequence number of a newcomer', async () => {
    const { harness } = setUp();
    const next = harness.unreachableBoot('a.example', '10.0.0.2:7430', 'c2');
    harness.report(next, 'STARTUP');
    intrude(harness, { ...next, certificateSha256: 'c6' }, 'ALIVE');
    next.sequence++;
    const report = { ...announcement(next, 'ALIVE'), port: 7430, host: '' };
    expect(harness.registry.precheck(report)).toMatchObject({ kind: 'NEW' });
  });
});

describe.each(reportTypes)('%s for the identity of a restarting node', (type) => {
  it('from another address does not displace the next boot, and causes a CONFLICT', async () => {
    const { harness, node } = setUp();
    const intruder = harness.unreachableBoot('a.example', elsewhere, 'c6');
    const inItsBoot = { ...node, certificateSha256: 'c7' };
    harness.prober.hold();
    intrude(harness, intruder, type, 1n);
    harness.report(node, 'SHUTDOWN');
    harness.prober.release();
    for (const boot of [intruder, inItsBoot]) intrude(harness, boot, type, 2n);
    await harness.advance(5000);
    const next = harness.boot('a.example', home, 'c2');
    harness.report(next, 'PROVISIONED');
    for (const boot of [intruder, inItsBoot]) intrude(harness, boot, type, 3n);
    await harness.advance(20_000);
    expect(harness.takeEvents()).toEqual([`SHUTDOWN${at}`, `PROVISIONED${at}`, conflict]);
    expect(harness.registry.configuredCount).toBe(1);
    expect(harness.report(next, 'PROVISIONED').kind).toBe('ACCEPTED');
  });
});

describe("an intruder that reported first with a node's boot ID", () => {
  it('loses the lease if it neither responds to probes nor reports', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example', home, 'c1');
    const squatter = { ...harness.unreachableBoot('a.example', elsewhere, 'c6'), bootId: node.bootId };
    harness.report(squatter, 'ALIVE', { sequence: maxSequence });
    expect(harness.report(node, 'STARTUP')).toMatchObject({ reason: 'CERTIFICATE_MISMATCH' });
    await harness.advance(16_000);
    expect(harness.report(node, 'ALIVE').kind).toBe('ACCEPTED');
    expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
  });

  it('neither blocks the node nor causes an event if it reported SHUTDOWN', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example', home, 'c1');
    harness.report({ ...node, certificateSha256: 'c6', address: elsewhere }, 'SHUTDOWN', {
      sequence: maxSequence,
    });
    expect(harness.report(node, 'STARTUP').kind).toBe('ACCEPTED');
    expect(harness.takeEvents()).toEqual(['STARTUP a.example at 10.0.0.1']);
  });
});

describe('a node at a static target', () => {
  const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;

  it('is pinned to the certificate from its probe', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example', home, 'c1');
    harness.registry.submit(announcement(node, 'ALIVE', probed));
    harness.takeEvents();
    const outcome = intrude(harness, { ...node, certificateSha256: 'c6' }, 'ALIVE');
    expect(outcome).toMatchObject({ reason: 'CERTIFICATE_MISMATCH' });
    intrude(harness, harness.unreachableBoot('a.example', elsewhere, 'c7'), 'STARTUP');
    await harness.advance(20_000);
    expect(harness.takeEvents().filter((event) => event !== conflict)).toEqual([]);
    expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
  });

  it('is treated as rebooted if both its certificate and boot ID change', async () => {
    const harness = new RegistryHarness();
    harness.registry.submit(announcement(harness.boot('a.example', home, 'c1'), 'ALIVE', probed));
    harness.registry.submit(announcement(harness.boot('a.example', home, 'c2'), 'ALIVE', probed));
    expect(holder(harness)).toEqual({ address: home, certificate: 'c2' });
    expect(harness.prober.probed).toEqual([]);
  });

  it('is refused for the same boot ID with another certificate while the original responds', async () => {
    const { harness, node } = setUp();
    const relayed = { ...node, address: elsewhere, certificateSha256: 'c6' };
    expect(harness.registry.submit(announcement(relayed, 'ALIVE', probed))).toMatchObject({
      reason: 'CERTIFICATE_MISMATCH',
    });
    await settle();
    expect(harness.takeEvents()).toEqual([conflict]);
    expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
  });

  it('keeps its new boot when a probe response from the old boot arrives late', async () => {
    const { harness, node } = setUp();
    const next = harness.boot('a.example', home, 'c2');
    harness.report(next, 'STARTUP');
    await settle();
    harness.registry.submit(announcement(node, 'ALIVE', probed));
    await harness.advance(10_000);
    expect(holder(harness)).toEqual({ address: home, certificate: 'c2' });
  });
});

it('a responsive node keeps its lease and can report after any sequence of intruder reports', async () => {
  const forged = fc.record({
    type: fc.constantFrom(...reportTypes),
    boot: fc.constantFrom('ITS', 'MINE', 'NEW'),
    certificate: fc.constantFrom('c6', 'c7', 'c8'),
    sequence: fc.constantFrom(1n, 2n, 5n, maxSequence),
    from: fc.constantFrom(elsewhere, '10.6.6.7:7430', home),
    probed: fc.boolean(),
  });
  const captured = fc.record({
    captured: fc.constantFrom(...reportTypes),
    ahead: fc.integer({ min: -2, max: 3 }),
  });
  const step = fc.oneof(forged, captured, fc.constant('NODE' as const), fc.constant('SECOND' as const));
  const mine = newBootId();
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), async (steps) => {
      const { harness, node } = setUp();
      for (const next of steps) {
        if (next === 'SECOND') await harness.advance(1000);
        else if (next === 'NODE') expect(harness.report(node, 'ALIVE').kind).toBe('ACCEPTED');
        else if ('captured' in next) {
          const sequence = node.sequence + BigInt(next.ahead);
          if (sequence < 1n) continue;
          harness.registry.submit(announcement({ ...node, address: elsewhere, sequence }, next.captured));
        } else {
          const { boot, certificate, sequence, from, type } = next;
          const bootId = { ITS: node.bootId, MINE: mine, NEW: newBootId() }[boot];
          const intruder = { ...node, bootId, certificateSha256: certificate, address: from, sequence };
          const asTarget = next.probed && from !== home;
          harness.registry.submit(
            announcement(intruder, type, asTarget ? { source: 'PROBED', type: 'ALIVE' } : {}),
          );
        }
        await settle();
      }
      await harness.advance(6000);
      expect(harness.report(node, 'ALIVE').kind).toBe('ACCEPTED');
      expect(holder(harness)).toEqual({ address: home, certificate: 'c1' });
      expect(harness.takeEvents().filter((event) => event !== conflict)).toEqual([]);
    }),
    { numRuns: 150 },
  );
});

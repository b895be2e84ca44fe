import { describe, expect, it } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import {
  announcement,
  RegistryHarness,
  type RegistryHarnessOptions,
} from '../../../test/support/harnesses/registry-harness.ts';

const here = '10.0.0.1:7430';
const there = '10.0.0.2:7430';

/** Sets up a registry in which one boot holds the lease for a.example. */
function contested(
  options: { readonly unreachable?: boolean; readonly newcomerAt?: string } & Pick<
    RegistryHarnessOptions,
    'onTakeover'
  > = {},
) {
  const harness = new RegistryHarness(options);
  const incumbent = options.unreachable
    ? harness.unreachableBoot('a.example', here)
    : harness.boot('a.example', here);
  harness.report(incumbent, 'STARTUP');
  harness.takeEvents();
  const newcomer = harness.unreachableBoot('a.example', options.newcomerAt ?? there);
  return { harness, incumbent, newcomer };
}

const conflict = 'CONFLICT a.example at 10.0.0.1';

describe('another boot of an identity', () => {
  it('causes a CONFLICT that names both boots while the incumbent responds', async () => {
    const { harness, incumbent, newcomer } = contested();
    expect(harness.report(newcomer, 'STARTUP').kind).toBe('ACCEPTED');
    await settle();
    expect(harness.prober.probed).toEqual([here]);
    expect(harness.events).toMatchObject([
      {
        type: 'CONFLICT',
        node: { address: here, bootId: incumbent.bootId },
        newcomer: { address: there, bootId: newcomer.bootId },
      },
    ]);
    const [lease] = harness.registry.live();
    expect(lease?.bootId).toBe(incumbent.bootId);
  });

  it('gets the lease when the incumbent fails to respond and has also missed a report', async () => {
    const { harness, newcomer } = contested({ unreachable: true });
    harness.report(newcomer, 'STARTUP');
    await harness.advance(15_000);
    expect(harness.takeEvents()).toEqual([]);
    await harness.advance(1000);
    expect(harness.takeEvents()).toEqual(['STARTUP a.example at 10.0.0.2']);
    harness.report(newcomer, 'ALIVE');
    await harness.advance(20_000);
    expect(harness.takeEvents()).toEqual([]);
  });

  it.each(['answers a probe', 'reports'])(
    'does not get the lease if a stalled incumbent %s again',
    async (sign) => {
      const { harness, incumbent, newcomer } = contested({ unreachable: true });
      // The stall covers the time at which the next report is due.
      await harness.advance(9000);
      harness.report(newcomer, 'STARTUP');
      await harness.advance(4000);
      if (sign === 'reports') harness.report(incumbent, 'ALIVE');
      else harness.prober.place(here, incumbent);
      await harness.advance(20_000);
      expect(harness.takeEvents()).toEqual([conflict]);
    },
  );

  it.each([
    ['at another address', there, [`${here} to ${there}`]],
    ['at the same address', here, []],
  ])(
    'that replaces an unresponsive incumbent %s counts as a move only if the address changed',
    async (_, newcomerAt, expected) => {
      const moves: string[] = [];
      const onTakeover = (from: { readonly address: string }, to: { readonly address: string }) =>
        void moves.push(`${from.address} to ${to.address}`);
      const { harness, newcomer } = contested({ unreachable: true, newcomerAt, onTakeover });
      harness.report(newcomer, 'STARTUP');
      await harness.advance(16_000);
      expect(harness.takeEvents()).toHaveLength(1);
      expect(moves).toEqual(expected);
    },
  );

  it('gets the lease if it responds at the address of the incumbent, as after a restart', async () => {
    const { harness, newcomer } = contested({ newcomerAt: here });
    harness.prober.place(here, newcomer);
    harness.report(newcomer, 'STARTUP');
    await settle();
    expect(harness.takeEvents()).toEqual(['STARTUP a.example at 10.0.0.1']);
  });

  it('gets its reply before the probe ends, and keeps its first event type', async () => {
    const { harness, newcomer } = contested({ unreachable: true });
    harness.prober.hold();
    expect(harness.report(newcomer, 'UPGRADED').kind).toBe('ACCEPTED');
    expect(harness.report(newcomer, 'ALIVE', { version: '2.0.0' }).kind).toBe('ACCEPTED');
    await settle();
    expect(harness.prober.probed).toHaveLength(1);
    harness.prober.release();
    await harness.advance(16_000);
    expect(harness.events).toMatchObject([{ type: 'UPGRADED', node: { version: '2.0.0', address: there } }]);
  });

  it('does not get the lease if it shuts down during the probe', async () => {
    const { harness, newcomer } = contested({ unreachable: true });
    harness.prober.hold();
    harness.report(newcomer, 'STARTUP');
    harness.report(newcomer, 'SHUTDOWN');
    harness.prober.release();
    await settle();
    expect(harness.takeEvents()).toEqual([]);
    expect(harness.registry.liveCount).toBe(1);
  });

  it('gets the lease after the reservation ends if the incumbent shuts down during the probe', async () => {
    const { harness, incumbent, newcomer } = contested();
    harness.prober.hold();
    harness.report(newcomer, 'STARTUP');
    harness.report(incumbent, 'SHUTDOWN');
    harness.prober.release();
    await harness.advance(20_000);
    harness.report(newcomer, 'ALIVE');
    expect(harness.takeEvents()).toEqual(['SHUTDOWN a.example at 10.0.0.1']);
    await harness.advance(11_000);
    harness.report(newcomer, 'ALIVE');
    expect(harness.takeEvents()).toEqual(['SIGHTED a.example at 10.0.0.2']);
  });

  it('gets the lease at once if the incumbent at the same address shuts down', async () => {
    const { harness, incumbent } = contested();
    const next = harness.unreachableBoot('a.example', incumbent.address);
    harness.prober.hold();
    harness.report(next, 'STARTUP');
    harness.report(incumbent, 'SHUTDOWN');
    harness.prober.release();
    await settle();
    expect(harness.takeEvents()).toEqual(['SHUTDOWN a.example at 10.0.0.1', 'STARTUP a.example at 10.0.0.1']);
  });

  it('gets the same reply to a repeated report, and is refused for a lower sequence', async () => {
    const { harness, newcomer } = contested();
    harness.report(newcomer, 'STARTUP', { sequence: 7n });
    await settle();
    const precheck = (sequence: bigint) => {
      newcomer.sequence = sequence;
      return harness.registry.precheck({ ...announcement(newcomer, 'STARTUP'), port: 7430, host: '' });
    };
    expect(precheck(7n)).toMatchObject({ kind: 'ACCEPTED' });
    expect(precheck(6n)).toMatchObject({ reason: 'SEQUENCE_STALE' });
    expect(precheck(8n)).toMatchObject({ kind: 'NEW' });
    expect(harness.prober.probed).toHaveLength(1);
  });
});

describe('the same boot at another address', () => {
  it('keeps its old address while it responds there', async () => {
    const { harness, incumbent } = contested();
    harness.report({ ...incumbent, address: there }, 'ALIVE', { sequence: 2n });
    await settle();
    expect(harness.takeEvents()).toEqual([conflict]);
    expect([...harness.registry.live()][0]?.address).toBe(here);
  });

  it('moves when it stops responding at the old address', async () => {
    const { harness, incumbent } = contested();
    harness.prober.place(here, undefined);
    harness.report({ ...incumbent, address: there }, 'ALIVE', { sequence: 2n });
    await settle();
    expect(harness.takeEvents()).toEqual(['SIGHTED a.example at 10.0.0.2']);
  });

  it('causes a CONFLICT instead of ending the lease if it reports SHUTDOWN', async () => {
    const { harness, incumbent } = contested();
    harness.report({ ...incumbent, address: there }, 'SHUTDOWN', { sequence: 2n });
    await settle();
    expect(harness.takeEvents()).toEqual([conflict]);
    expect(harness.registry.liveCount).toBe(1);
  });
});

describe('machines that keep sharing a name', () => {
  it('cause at most one probe and one event every five seconds', async () => {
    const harness = new RegistryHarness();
    const clones = Array.from({ length: 20 }, (_, index) =>
      harness.boot('a.example', `10.0.0.${index}:7430`),
    );
    for (let second = 0; second < 120; second++) {
      const clone = clones[second % 20];
      if (clone !== undefined) harness.report(clone, 'ALIVE');
      await harness.advance(1000);
    }
    expect(harness.prober.probed.length).toBeLessThanOrEqual(25);
    expect(harness.prober.maxConcurrent).toBe(1);
    const events = harness.takeEvents();
    expect(events[0]).toBe('SIGHTED a.example at 10.0.0.0');
    expect(events.slice(1).every((event) => event === 'CONFLICT a.example at 10.0.0.0')).toBe(true);
    expect(events.length).toBeLessThanOrEqual(25);
  });

  it('cause one CONFLICT per minute if there are two', async () => {
    const { harness, incumbent, newcomer } = contested();
    for (let second = 0; second < 120; second += 5) {
      harness.report(incumbent, 'ALIVE');
      harness.report(newcomer, 'ALIVE');
      await harness.advance(5000);
    }
    expect(harness.takeEvents()).toEqual([conflict, conflict]);
  });

  it('leave the lease with the incumbent while it reports, even if it responds to no probe', async () => {
    const { harness, incumbent, newcomer } = contested({ unreachable: true });
    for (let second = 0; second < 60; second += 10) {
      harness.report(newcomer, 'ALIVE');
      await harness.advance(5000);
      harness.report(incumbent, 'ALIVE');
      await harness.advance(5000);
    }
    expect(harness.takeEvents()).toEqual([conflict]);
    expect(harness.registry.liveCount).toBe(1);
  });

  it('do not hide a reboot of the incumbent', async () => {
    const { harness, newcomer } = contested();
    harness.report(newcomer, 'ALIVE');
    await settle();
    harness.takeEvents();
    const rebooted = harness.boot('a.example', here);
    harness.report(rebooted, 'STARTUP');
    await settle();
    expect(harness.takeEvents()).toEqual([]);
    await harness.advance(6000);
    expect(harness.takeEvents()).toEqual(['STARTUP a.example at 10.0.0.1']);
  });

  it('are forgotten after they stop reporting', async () => {
    const { harness, newcomer } = contested();
    harness.report(newcomer, 'ALIVE');
    await harness.advance(300_000);
    harness.takeEvents();
    harness.report(newcomer, 'ALIVE');
    expect(harness.takeEvents()).toEqual(['SIGHTED a.example at 10.0.0.2']);
  });
});

describe('a fleet that is restarted', () => {
  it('gets all its leases back, with limited probe concurrency', async () => {
    const harness = new RegistryHarness({ maxNodes: 1000 });
    const addresses = Array.from({ length: 500 }, (_, index) => `10.1.${index >> 8}.${index & 255}:7430`);
    for (const [index, address] of addresses.entries()) {
      harness.report(harness.boot(`n${index}`, address), 'STARTUP');
    }
    harness.takeEvents();
    for (const [index, address] of addresses.entries()) {
      harness.report(harness.boot(`n${index}`, address), 'PROVISIONED');
    }
    for (let turn = 0; turn < 600; turn++) await settle();
    expect(harness.takeEvents().filter((event) => event.startsWith('PROVISIONED'))).toHaveLength(500);
    expect(harness.prober.maxConcurrent).toBeLessThanOrEqual(4);
  });
});

describe('a static target', () => {
  it('passes to a new boot at the same address without another probe', async () => {
    const harness = new RegistryHarness();
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    const before = harness.boot('a.example', here);
    harness.registry.submit(announcement(before, 'ALIVE', probed));
    harness.registry.submit(announcement(harness.boot('a.example', here), 'ALIVE', probed));
    await settle();
    expect(harness.takeEvents()).toEqual(['SIGHTED a.example at 10.0.0.1', 'SIGHTED a.example at 10.0.0.1']);
    expect(harness.prober.probed).toEqual([]);
  });

  it('causes no conflict if it is a second address of a known node', async () => {
    const { harness, incumbent } = contested();
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    harness.registry.submit(announcement({ ...incumbent, address: there }, 'ALIVE', probed));
    await settle();
    expect(harness.takeEvents()).toEqual([]);
    expect([...harness.registry.live()][0]?.address).toBe(here);
  });

  it('counts as REPORTED once its node starts reporting', async () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example', here);
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    harness.registry.submit(announcement(node, 'ALIVE', probed));
    harness.report(node, 'ALIVE', { sequence: 1n });
    harness.registry.submit(announcement(node, 'ALIVE', probed));
    expect([...harness.registry.live()][0]).toMatchObject({ source: 'REPORTED' });
    expect(harness.registry.reporting).toBe(1);
  });

  it('loses its lease when its node leaves provisioning mode', () => {
    const harness = new RegistryHarness();
    const node = harness.boot('a.example', here);
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    harness.registry.submit(announcement(node, 'ALIVE', probed));
    harness.registry.removeProbedLease(node.identity, node, here);
    harness.registry.submit(announcement(node, 'ALIVE', probed));
    const next = harness.boot('a.example', here);
    harness.registry.removeProbedLease(next.identity, next, here);
    expect(harness.takeEvents()).toEqual([
      'SIGHTED a.example at 10.0.0.1',
      'SHUTDOWN a.example at 10.0.0.1',
      'SIGHTED a.example at 10.0.0.1',
      'EXPIRED a.example at 10.0.0.1',
    ]);
  });
});

import { describe, expect, it } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.js';
import {
  announcement,
  type BenchOptions,
  RegistryBench,
} from '../../../test/support/harnesses/registry-harness.js';

const here = '10.0.0.1:7430';
const there = '10.0.0.2:7430';

/** Sets up a registry in which one boot holds the lease for a.example. */
function contested(
  options: { readonly deaf?: boolean; readonly newcomerAt?: string } & Pick<BenchOptions, 'passed'> = {},
) {
  const bench = new RegistryBench(options);
  const incumbent = options.deaf ? bench.deafBoot('a.example', here) : bench.boot('a.example', here);
  bench.report(incumbent, 'STARTUP');
  bench.told();
  const newcomer = bench.deafBoot('a.example', options.newcomerAt ?? there);
  return { bench, incumbent, newcomer };
}

const conflict = 'CONFLICT a.example at 10.0.0.1';

describe('another boot of an identity', () => {
  it('causes a CONFLICT that names both boots while the incumbent responds', async () => {
    const { bench, incumbent, newcomer } = contested();
    expect(bench.report(newcomer, 'STARTUP').kind).toBe('ACCEPTED');
    await settle();
    expect(bench.prober.probed).toEqual([here]);
    expect(bench.events).toMatchObject([
      {
        type: 'CONFLICT',
        node: { address: here, bootId: incumbent.bootId },
        newcomer: { address: there, bootId: newcomer.bootId },
      },
    ]);
    const [lease] = bench.registry.live();
    expect(lease?.bootId).toBe(incumbent.bootId);
  });

  it('gets the lease as soon as the incumbent fails to respond', async () => {
    const { bench, newcomer } = contested({ deaf: true });
    bench.report(newcomer, 'STARTUP');
    await settle();
    expect(bench.told()).toEqual(['STARTUP a.example at 10.0.0.2']);
    bench.report(newcomer, 'ALIVE');
    await bench.pass(20_000);
    expect(bench.told()).toEqual([]);
  });

  it.each([
    ['at another address', there, [`${here} to ${there}`]],
    ['at the same address', here, []],
  ])(
    'that replaces an unresponsive incumbent %s counts as a move only if the address changed',
    async (_, newcomerAt, expected) => {
      const moves: string[] = [];
      const passed = (from: { readonly address: string }, to: { readonly address: string }) =>
        void moves.push(`${from.address} to ${to.address}`);
      const { bench, newcomer } = contested({ deaf: true, newcomerAt, passed });
      bench.report(newcomer, 'STARTUP');
      await settle();
      expect(bench.told()).toHaveLength(1);
      expect(moves).toEqual(expected);
    },
  );

  it('gets the lease if it responds at the address of the incumbent, as after a restart', async () => {
    const { bench, newcomer } = contested({ newcomerAt: here });
    bench.prober.place(here, newcomer);
    bench.report(newcomer, 'STARTUP');
    await settle();
    expect(bench.told()).toEqual(['STARTUP a.example at 10.0.0.1']);
  });

  it('gets its reply before the probe ends, and keeps its first event type', async () => {
    const { bench, newcomer } = contested({ deaf: true });
    bench.prober.hold();
    expect(bench.report(newcomer, 'UPGRADED').kind).toBe('ACCEPTED');
    expect(bench.report(newcomer, 'ALIVE', { version: '2.0.0' }).kind).toBe('ACCEPTED');
    await settle();
    expect(bench.prober.probed).toHaveLength(1);
    bench.prober.release();
    await settle();
    expect(bench.events).toMatchObject([{ type: 'UPGRADED', node: { version: '2.0.0', address: there } }]);
  });

  it('does not get the lease if it shuts down during the probe', async () => {
    const { bench, newcomer } = contested({ deaf: true });
    bench.prober.hold();
    bench.report(newcomer, 'STARTUP');
    bench.report(newcomer, 'SHUTDOWN');
    bench.prober.release();
    await settle();
    expect(bench.told()).toEqual([]);
    expect(bench.registry.liveCount).toBe(1);
  });

  it('gets the lease after the reservation ends if the incumbent shuts down during the probe', async () => {
    const { bench, incumbent, newcomer } = contested();
    bench.prober.hold();
    bench.report(newcomer, 'STARTUP');
    bench.report(incumbent, 'SHUTDOWN');
    bench.prober.release();
    await bench.pass(20_000);
    bench.report(newcomer, 'ALIVE');
    expect(bench.told()).toEqual(['SHUTDOWN a.example at 10.0.0.1']);
    await bench.pass(11_000);
    bench.report(newcomer, 'ALIVE');
    expect(bench.told()).toEqual(['SIGHTED a.example at 10.0.0.2']);
  });

  it('gets the lease at once if the incumbent at the same address shuts down', async () => {
    const { bench, incumbent } = contested();
    const next = bench.deafBoot('a.example', incumbent.address);
    bench.prober.hold();
    bench.report(next, 'STARTUP');
    bench.report(incumbent, 'SHUTDOWN');
    bench.prober.release();
    await settle();
    expect(bench.told()).toEqual(['SHUTDOWN a.example at 10.0.0.1', 'STARTUP a.example at 10.0.0.1']);
  });

  it('gets the same reply to a repeated report, and is refused for a lower sequence', async () => {
    const { bench, newcomer } = contested();
    bench.report(newcomer, 'STARTUP', { sequence: 7n });
    await settle();
    const precheck = (sequence: bigint) => {
      newcomer.sequence = sequence;
      return bench.registry.precheck({ ...announcement(newcomer, 'STARTUP'), port: 7430, host: '' });
    };
    expect(precheck(7n)).toMatchObject({ kind: 'ACCEPTED' });
    expect(precheck(6n)).toMatchObject({ reason: 'SEQUENCE_STALE' });
    expect(precheck(8n)).toMatchObject({ kind: 'NEW' });
    expect(bench.prober.probed).toHaveLength(1);
  });
});

describe('the same boot at another address', () => {
  it('keeps its old address while it responds there', async () => {
    const { bench, incumbent } = contested();
    bench.report({ ...incumbent, address: there }, 'ALIVE', { sequence: 2n });
    await settle();
    expect(bench.told()).toEqual([conflict]);
    expect([...bench.registry.live()][0]?.address).toBe(here);
  });

  it('moves when it stops responding at the old address', async () => {
    const { bench, incumbent } = contested();
    bench.prober.place(here, undefined);
    bench.report({ ...incumbent, address: there }, 'ALIVE', { sequence: 2n });
    await settle();
    expect(bench.told()).toEqual(['SIGHTED a.example at 10.0.0.2']);
  });

  it('causes a CONFLICT instead of ending the lease if it reports SHUTDOWN', async () => {
    const { bench, incumbent } = contested();
    bench.report({ ...incumbent, address: there }, 'SHUTDOWN', { sequence: 2n });
    await settle();
    expect(bench.told()).toEqual([conflict]);
    expect(bench.registry.liveCount).toBe(1);
  });
});

describe('machines that keep sharing a name', () => {
  it('cause at most one probe and one event every five seconds', async () => {
    const bench = new RegistryBench();
    const clones = Array.from({ length: 20 }, (_, index) => bench.boot('a.example', `10.0.0.${index}:7430`));
    for (let second = 0; second < 120; second++) {
      const clone = clones[second % 20];
      if (clone !== undefined) bench.report(clone, 'ALIVE');
      await bench.pass(1000);
    }
    expect(bench.prober.probed.length).toBeLessThanOrEqual(25);
    expect(bench.prober.mostAtOnce).toBe(1);
    const events = bench.told();
    expect(events[0]).toBe('SIGHTED a.example at 10.0.0.0');
    expect(events.slice(1).every((event) => event === 'CONFLICT a.example at 10.0.0.0')).toBe(true);
    expect(events.length).toBeLessThanOrEqual(25);
  });

  it('cause one CONFLICT per minute if there are two', async () => {
    const { bench, incumbent, newcomer } = contested();
    for (let second = 0; second < 120; second += 5) {
      bench.report(incumbent, 'ALIVE');
      bench.report(newcomer, 'ALIVE');
      await bench.pass(5000);
    }
    expect(bench.told()).toEqual([conflict, conflict]);
  });

  it('alternate as lease holder and cause a CONFLICT if neither responds to probes', async () => {
    const { bench, incumbent, newcomer } = contested({ deaf: true });
    for (let second = 0; second < 60; second += 10) {
      bench.report(newcomer, 'ALIVE');
      await bench.pass(5000);
      bench.report(incumbent, 'ALIVE');
      await bench.pass(5000);
    }
    const events = bench.told();
    expect(events).toContain('CONFLICT a.example at 10.0.0.2');
    expect(events.length).toBeLessThanOrEqual(14);
    expect(bench.registry.liveCount).toBe(1);
  });

  it('do not hide a reboot of the incumbent', async () => {
    const { bench, newcomer } = contested();
    bench.report(newcomer, 'ALIVE');
    await settle();
    bench.told();
    const rebooted = bench.boot('a.example', here);
    bench.report(rebooted, 'STARTUP');
    await settle();
    expect(bench.told()).toEqual([]);
    await bench.pass(6000);
    expect(bench.told()).toEqual(['STARTUP a.example at 10.0.0.1']);
  });

  it('are forgotten after they stop reporting', async () => {
    const { bench, newcomer } = contested();
    bench.report(newcomer, 'ALIVE');
    await bench.pass(300_000);
    bench.told();
    bench.report(newcomer, 'ALIVE');
    expect(bench.told()).toEqual(['SIGHTED a.example at 10.0.0.2']);
  });
});

describe('a fleet that is restarted', () => {
  it('gets all its leases back, with limited probe concurrency', async () => {
    const bench = new RegistryBench({ maxNodes: 1000 });
    const addresses = Array.from({ length: 500 }, (_, index) => `10.1.${index >> 8}.${index & 255}:7430`);
    for (const [index, address] of addresses.entries()) {
      bench.report(bench.boot(`n${index}`, address), 'STARTUP');
    }
    bench.told();
    for (const [index, address] of addresses.entries()) {
      bench.report(bench.boot(`n${index}`, address), 'PROVISIONED');
    }
    for (let turn = 0; turn < 600; turn++) await settle();
    expect(bench.told().filter((event) => event.startsWith('PROVISIONED'))).toHaveLength(500);
    expect(bench.prober.mostAtOnce).toBeLessThanOrEqual(4);
  });
});

describe('a static target', () => {
  it('passes to a new boot at the same address without another probe', async () => {
    const bench = new RegistryBench();
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    const before = bench.boot('a.example', here);
    bench.registry.submit(announcement(before, 'ALIVE', probed));
    bench.registry.submit(announcement(bench.boot('a.example', here), 'ALIVE', probed));
    await settle();
    expect(bench.told()).toEqual(['SIGHTED a.example at 10.0.0.1', 'SIGHTED a.example at 10.0.0.1']);
    expect(bench.prober.probed).toEqual([]);
  });

  it('causes no conflict if it is a second address of a known node', async () => {
    const { bench, incumbent } = contested();
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    bench.registry.submit(announcement({ ...incumbent, address: there }, 'ALIVE', probed));
    await settle();
    expect(bench.told()).toEqual([]);
    expect([...bench.registry.live()][0]?.address).toBe(here);
  });

  it('counts as REPORTED once its node starts reporting', async () => {
    const bench = new RegistryBench();
    const node = bench.boot('a.example', here);
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    bench.registry.submit(announcement(node, 'ALIVE', probed));
    bench.report(node, 'ALIVE', { sequence: 1n });
    bench.registry.submit(announcement(node, 'ALIVE', probed));
    expect([...bench.registry.live()][0]).toMatchObject({ source: 'REPORTED' });
    expect(bench.registry.reporting).toBe(1);
  });

  it('loses its lease when its node leaves provisioning mode', () => {
    const bench = new RegistryBench();
    const node = bench.boot('a.example', here);
    const probed = { source: 'PROBED', origin: '', sequence: 0n, digest: '' } as const;
    bench.registry.submit(announcement(node, 'ALIVE', probed));
    bench.registry.removeProbedLease(node.identity, node, here);
    bench.registry.submit(announcement(node, 'ALIVE', probed));
    const next = bench.boot('a.example', here);
    bench.registry.removeProbedLease(next.identity, next, here);
    expect(bench.told()).toEqual([
      'SIGHTED a.example at 10.0.0.1',
      'SHUTDOWN a.example at 10.0.0.1',
      'SIGHTED a.example at 10.0.0.1',
      'EXPIRED a.example at 10.0.0.1',
    ]);
  });
});

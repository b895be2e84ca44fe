import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished } from 'vitest';
import { loggerTo } from '../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { eventMessage, synced } from '../../../../test/support/fakes/fake-discovery.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import { lookupIntervalMs, maxAddresses } from './service-watches.ts';
import { Sightings } from './sightings.ts';
import type { ConnectDiscovery } from './watch.ts';

/** Discovery processes at IP addresses, and a DNS server that gives every name the same answer. */
class Network {
  readonly clock = new FakeClock();
  /** The epoch of the process at each address. */
  readonly processes = new Map<string, string>();
  readonly streams = new Map<() => void, string>();
  readonly events: NodeEvent[] = [];
  readonly lost: string[] = [];
  /** `KIND HASH` for each revocation that has arrived. */
  readonly revoked: string[] = [];
  answer: readonly string[] | Error = [];

  get watched(): string[] {
    return [...this.streams.values()].sort();
  }

  /** Starts one process that listens on all the addresses. */
  listen(...addresses: string[]): void {
    const epoch = randomUUID();
    for (const address of addresses) this.processes.set(address, epoch);
  }

  close(address: string): void {
    this.processes.delete(address);
    for (const [end, at] of this.streams) if (at === address) end();
  }

  async watch(...discoveries: string[]): Promise<Sightings> {
    const sightings = new Sightings({
      discoveries,
      components: [],
      connect: this.#connect,
      lookup: async () => {
        if (this.answer instanceof Error) throw this.answer;
        return this.answer;
      },
      listener: {
        event: (event) => this.events.push(event),
        skipped: () => {},
        synced: () => {},
        lost: (discovery, _why, _wasSynced, address) => this.lost.push(address ?? discovery),
      },
      clock: this.clock,
      random: () => 0.5,
      log: loggerTo({ write: () => {} }, { service: 'provisioner', site: 'lab', level: 'error' }),
    });
    sightings.start();
    onTestFinished(() => sightings.stop());
    await this.clock.advance(1);
    return sightings;
  }

  readonly #connect: ConnectDiscovery = (address) => ({
    watch: (_request, message, ended) => {
      const end = () => {
        if (this.streams.delete(end)) ended(undefined);
      };
      this.streams.set(end, address);
      const epoch = this.processes.get(address);
      queueMicrotask(() => {
        if (epoch === undefined) return end();
        message(eventMessage({ epoch }));
        message(synced(1n, epoch));
      });
      return end;
    },
    addRevocations: async (kind, hashes) => {
      this.revoked.push(...hashes.map((hash) => `${kind} ${hash}`));
    },
    discover: async () => {},
    close: () => {},
  });
}

describe('the watches of a discovery name', () => {
  it('cover every instance, and each sighting names its instance', async () => {
    const network = new Network();
    network.listen('192.0.2.1:7412');
    network.listen('[2001:db8::2]:7412');
    network.answer = ['192.0.2.1', '2001:db8::2'];
    const sightings = await network.watch('d:7412');
    expect(sightings.connected).toBe(2);
    expect(network.events.map(({ node }) => [node.discovery, node.discoveryAddress])).toEqual([
      ['d:7412', '192.0.2.1:7412'],
      ['d:7412', '[2001:db8::2]:7412'],
    ]);
  });

  it('follow an instance once if it has two addresses and is listed three times', async () => {
    const network = new Network();
    network.listen('192.0.2.1:7412', '[2001:db8::1]:7412');
    network.answer = ['192.0.2.1', '2001:db8::1', '::ffff:192.0.2.1'];
    const sightings = await network.watch('d:7412', 'alias:7412', '192.0.2.1:7412', 'd:7412');
    await network.clock.advance(60_000);
    expect(network.watched).toHaveLength(1);
    expect(network.events).toHaveLength(1);
    expect(sightings.statuses).toMatchObject([{ connected: true }]);
    expect(network.lost).toEqual([]);
  });

  it("switch to the instance's other address if the first one fails", async () => {
    const network = new Network();
    network.listen('192.0.2.1:7412', '[2001:db8::1]:7412');
    network.answer = ['192.0.2.1', '2001:db8::1'];
    await network.watch('d:7412');
    network.close('192.0.2.1:7412');
    await network.clock.advance(2_000);
    expect(network.watched).toEqual(['[2001:db8::1]:7412']);
  });

  it('add and remove instances as the answer changes', async () => {
    const network = new Network();
    network.listen('192.0.2.1:7412');
    network.listen('192.0.2.2:7412');
    network.answer = ['192.0.2.1'];
    const sightings = await network.watch('d:7412');
    network.answer = ['192.0.2.2'];
    await network.clock.advance(lookupIntervalMs);
    expect(network.watched).toEqual(['192.0.2.1:7412', '192.0.2.2:7412']);
    await network.clock.advance(2 * lookupIntervalMs);
    expect(network.watched).toEqual(['192.0.2.2:7412']);
    expect(sightings.statuses).toMatchObject([{ discovery: 'd:7412', address: '192.0.2.2:7412' }]);
  });

  it('report a name that does not resolve, and keep running through a later DNS outage', async () => {
    const network = new Network();
    network.listen('192.0.2.1:7412');
    network.answer = new Error('ENOTFOUND');
    const sightings = await network.watch('d:7412');
    expect(sightings.disconnectedReason).toContain('ENOTFOUND');
    network.answer = ['192.0.2.1'];
    await network.clock.advance(1_000);
    network.answer = new Error('ESERVFAIL');
    await network.clock.advance(60_000);
    expect(sightings.connected).toBe(1);
  });

  it('report a failed instance, but not an IP version on which the service does not listen', async () => {
    const network = new Network();
    network.listen('192.0.2.1:7412');
    network.answer = ['2001:db8::1', '192.0.2.1', '192.0.2.2'];
    const sightings = await network.watch('d:7412');
    await network.clock.advance(10_000);
    expect(new Set(network.lost)).toEqual(new Set(['192.0.2.2:7412']));
    expect(sightings.statuses.map(({ connected }) => connected)).toEqual([true, false]);
  });

  it('report both IP versions if neither answers', async () => {
    const network = new Network();
    network.answer = ['2001:db8::1', '192.0.2.1'];
    const sightings = await network.watch('d:7412');
    await network.clock.advance(10_000);
    expect(new Set(network.lost).size).toBe(2);
    expect(sightings.statuses).toHaveLength(2);
  });

  it('are limited in number', async () => {
    const network = new Network();
    network.answer = Array.from({ length: maxAddresses + 1 }, (_, index) => `192.0.2.${index + 1}`);
    for (const ip of network.answer) network.listen(`${ip}:7412`);
    expect((await network.watch('d:7412')).connected).toBe(maxAddresses);
  });
});

describe('revocations', () => {
  it('are sent once on each connection, so a restarted instance receives them again', async () => {
    const network = new Network();
    network.listen('192.0.2.1:7412');
    const sightings = await network.watch('192.0.2.1:7412');
    await sightings.sendRevocations('operators', ['a']);
    await sightings.sendRevocations('tokens', ['b']);
    await sightings.sendRevocations('tokens', ['b', 'c']);
    expect(network.revoked.splice(0)).toEqual(['operators a', 'tokens b', 'tokens c']);
    network.close('192.0.2.1:7412');
    network.listen('192.0.2.1:7412');
    await network.clock.advance(5_000);
    await sightings.sendRevocations('tokens', ['b', 'c']);
    expect(network.revoked).toEqual(['tokens b', 'tokens c']);
  });
});

it('counts discovery as up from its start, or from the end of the last outage of all its instances', async () => {
  const network = new Network();
  const [first, second] = ['10.0.0.1:7412', '10.0.0.2:7412'];
  network.answer = ['10.0.0.1', '10.0.0.2'];
  network.listen(first);
  network.listen(second);
  const start = network.clock.now();
  const sightings = await network.watch('discovery:7412');
  const epoch = network.processes.get(first) ?? '';
  const upSince = (discoveryStartedAt?: number) =>
    sightings.upSince({ node: { discovery: 'discovery:7412', epoch }, discoveryStartedAt } as never);
  expect([upSince(start - 5), upSince()]).toEqual([start - 5, start]);

  network.close(first);
  await network.clock.advance(60_000);
  network.processes.set(first, epoch);
  await network.clock.advance(10_000);
  expect(upSince(start - 5)).toBe(start);
  network.close(second);
  await network.clock.advance(1);
  expect(upSince(start - 5)).toBeGreaterThanOrEqual(start + 60_000);
});

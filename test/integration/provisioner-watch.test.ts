// Tests the provisioner's watch of discovery services: resumption, invalid messages and readiness.

import { createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DiscoveryClient } from '../../services/provisioner/cycle/sightings/discovery-client.ts';
import { Watch } from '../../services/provisioner/cycle/sightings/watch.ts';
import { insecureNodeCredentials } from '../../shared/grpc/client/node-credentials.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { eventMessage, synced, wireNode } from '../support/fakes/fake-discovery.ts';
import { freePort } from '../support/free-ports.ts';
import {
  isServing,
  metric,
  Site,
  sighting,
  snapshotOf,
  startDiscovery,
  startNodes,
} from './provisioner-support.ts';

async function readiness(app: Awaited<ReturnType<Site['start']>>): Promise<string> {
  const response = await fetch(`http://${app.addresses.monitor}/readyz`);
  return `${response.status} ${await response.text()}`.trim();
}

describe('the watch of a discovery service', () => {
  it('requests a snapshot filtered by the configured components', async () => {
    const discovery = await startDiscovery();
    await new Site().start([discovery.address], { lifecycle_component: ['a', 'b'] });
    await discovery.watched(1);
    expect(discovery.watches).toEqual([
      { resume: undefined, filter: { components: ['a', 'b'], labels: {} } },
    ]);
  });

  it('reconnects and resumes after the last event', async () => {
    const [site, discovery] = [new Site(), await startDiscovery()];
    const node = wireNode({ address: '192.0.2.1:1' });
    discovery.greet = ({ resume }) =>
      resume === undefined ? [eventMessage({ revision: 7n, node }), synced(7n)] : [synced(resume.revision)];
    await site.start([discovery.address]);
    await site.line(({ msg }) => msg === 'watching a discovery service');
    discovery.drop();
    await discovery.watched(2);
    expect(discovery.watches[1]?.resume).toEqual({ epoch: 'epoch-1', revision: 7n });
    discovery.send(eventMessage({ revision: 8n, node }));
    discovery.drop();
    await discovery.watched(3);
    expect(discovery.watches[2]?.resume).toEqual({ epoch: 'epoch-1', revision: 8n });
  });

  it('adopts the new epoch of a restarted service', async () => {
    const [site, discovery] = [new Site(), await startDiscovery()];
    const restarted = { epoch: 'epoch-2', node: wireNode({ address: '192.0.2.1:1' }) };
    discovery.greet = ({ resume }) =>
      resume === undefined
        ? [synced(7n)]
        : [eventMessage({ ...restarted, revision: 3n }), synced(3n, 'epoch-2')];
    await site.start([discovery.address]);
    await site.line(({ msg }) => msg === 'watching a discovery service');
    discovery.drop();
    await discovery.watched(2);
    expect(discovery.watches[1]?.resume).toEqual({ epoch: 'epoch-1', revision: 7n });
    discovery.send(eventMessage({ ...restarted, revision: 4n }));
    discovery.drop();
    await discovery.watched(3);
    expect(discovery.watches[2]?.resume).toEqual({ epoch: 'epoch-2', revision: 4n });
  });

  it('does not resume from an incomplete snapshot', async () => {
    const discovery = await startDiscovery();
    discovery.greet = () => [eventMessage({ revision: 7n, node: wireNode({ address: '192.0.2.1:1' }) })];
    await new Site().start([discovery.address]);
    await discovery.watched(1);
    discovery.drop();
    await discovery.watched(2);
    expect(discovery.watches[1]?.resume).toBeUndefined();
  });

  it('counts and skips invalid messages', async () => {
    const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
    const node = nodes.add('a.example.net');
    const app = await site.start([discovery.address]);
    await site.line(({ msg }) => msg === 'watching a discovery service');
    discovery.send(Buffer.from([0xff, 0xff, 0xff]));
    discovery.send(eventMessage({ node: wireNode({ identity: 'not an identity' }) }));
    discovery.send(eventMessage({ type: 42 as never }));
    discovery.send({ message: undefined });
    discovery.send(sighting(nodes, node));
    await node.called('Restart');
    expect(await metric(app, 'sightings_total', 'INVALID')).toBe(4);
    expect(await metric(app, 'discovery_connected')).toBe(1);
    expect(site.lines.filter(({ event }) => event === 'discovery_event_skipped')).toHaveLength(1);
  });

  it('determines readiness', async () => {
    const site = new Site();
    const port = await freePort();
    const app = await site.start([`127.0.0.1:${port}`], { monitor_port: await freePort() });
    await site.line(({ msg }) => msg.startsWith('cannot watch'));
    expect(await readiness(app)).toMatch(new RegExp(`^503 .*127.0.0.1:${port}.*ECONNREFUSED`));
    expect(await isServing(app)).toBe(false);
    const back = await startDiscovery(port);
    await site.line(({ msg }) => msg === 'watching a discovery service');
    expect(await readiness(app)).toBe('200 ok');
    expect(await isServing(app)).toBe(true);
    expect(await metric(app, 'discovery_connected')).toBe(1);
    back.stop();
    await site.line(({ msg }) => msg.startsWith('lost'));
    expect(await isServing(app)).toBe(false);
  });

  it('works while one of several services is reachable', async () => {
    const [site, one, other, nodes] = [
      new Site(),
      await startDiscovery(),
      await startDiscovery(),
      await startNodes(),
    ];
    const node = nodes.add('a.example.net');
    other.greet = snapshotOf(nodes, node);
    one.stop();
    const app = await site.start([one.address, other.address]);
    await node.called('Restart');
    expect(await metric(app, 'discovery_connected')).toBe(1);
  });

  it('probes the current node before accepting a second boot from another service', async () => {
    const [site, one, other, nodes] = [
      new Site(),
      await startDiscovery(),
      await startDiscovery(),
      await startNodes(),
    ];
    const [incumbent, newcomer] = [nodes.add('a.example.net'), nodes.add('a.example.net')];
    newcomer.bootNumber = 9;
    one.greet = snapshotOf(nodes, incumbent);
    await site.start([one.address, other.address]);
    await site.line(({ msg }) => msg === 'run finished: PROVISIONED');
    await other.watched(1);
    other.send(sighting(nodes, newcomer));
    const line = await site.line(({ newcomer_address }) => newcomer_address !== undefined);
    expect(line).toMatchObject({
      identity: 'a.example.net',
      address: nodes.addressOf(incumbent),
      newcomer_address: nodes.addressOf(newcomer),
    });
    expect(newcomer.calls).toEqual([]);
  });
});

it('a watch of a silent discovery service times out and closes its socket', async () => {
  const silent = createServer();
  const connected = new Promise<Socket>((resolve) => silent.once('connection', resolve));
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void silent.close());
  const address = silent.address();
  const port = typeof address === 'object' ? address?.port : undefined;
  const clock = new FakeClock();
  const lost = new Promise<string>((resolve) => {
    const watch = new Watch({
      discovery: `127.0.0.1:${port}`,
      components: [],
      connect: (where) => new DiscoveryClient(where, insecureNodeCredentials()),
      listener: {
        event: () => {},
        skipped: () => {},
        synced: () => {},
        lost: (_discovery, why) => resolve(why),
      },
      clock,
      random: () => 0.5,
    });
    onTestFinished(() => watch.stop());
    void watch.run();
  });
  const socket = await connected;
  socket.on('error', () => {});
  const closed = new Promise((resolve) => socket.resume().once('close', resolve));
  await clock.advance(10_000);
  expect(await lost).toContain('10s');
  await closed;
});

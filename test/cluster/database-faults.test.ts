// Tests what operators, nodes and subscribers observe when a cluster's database crashes, is restored or fails over.

import { connect, createServer } from 'node:net';
import { expect, it } from 'vitest';
import { EventType } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import {
  isServing,
  metric,
  provisionedEvent,
  sighting,
  startDiscovery,
  startNodes,
} from '../integration/provisioner-support.ts';
import { listenAnywhere } from '../support/e2e/listen.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { follow, startMember, type TestMember } from '../support/postgres/members.ts';

const postgres = sharedPostgres();

/** Adds two events to the log for each round. */
async function pauseAndResume(member: TestMember, rounds = 1): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    for (const command of ['pause', 'resume'])
      await expect.poll(async () => (await member.run(command)).code).toBe(0);
  }
}

function logIdOf(entry: string | undefined): string {
  return entry?.split(':')[0] ?? '';
}

function numbered(logId: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${logId}:${index + 1}`);
}

it('applies a pause to every member, and logs it once', async () => {
  const { url } = await postgres().createDatabase();
  const [a, b] = [await startMember(url, 'a'), await startMember(url, 'b')];
  const subscriber = follow([b]);
  await a.run('pause', 'first');
  expect((await b.run('pause', 'second')).out).toContain('first');
  // Each member batches its events, so one from b could otherwise be stored first.
  await expect.poll(() => subscriber.events).toHaveLength(1);
  await b.run('resume');
  await expect.poll(() => metric(a.app, 'paused')).toBe(0);
  await b.run('pause');
  await expect.poll(() => metric(a.app, 'paused')).toBe(1);
  expect(await metric((await startMember(url, 'c')).app, 'paused')).toBe(1);
  const { PAUSED, RESUMED } = EventType;
  await expect.poll(() => subscriber.events.map(({ type }) => type)).toEqual([PAUSED, RESUMED, PAUSED]);
});

it('finishes a committed run and starts none during an outage, then resumes and loses no event', async () => {
  const { name, url } = await postgres().createDatabase();
  const [discovery, nodes] = [await startDiscovery(), await startNodes()];
  const member = await startMember(url, 'a', { discovery: discovery.address });
  const { app, site } = member;
  const subscriber = follow([member]);
  const [early, late] = [nodes.add('early.example.net'), nodes.add('late.example.net')];
  let release = () => {};
  early.delays.set('Configure', new Promise((resolve) => (release = resolve)));
  await expect.poll(() => isServing(app)).toBe(true);
  discovery.send(sighting(nodes, early));
  await early.called('Configure');
  await expect.poll(() => subscriber.events.length).toBeGreaterThan(1);

  await postgres().kill();
  await site.line(({ event }) => event === 'database_unavailable');
  discovery.send(sighting(nodes, late));
  release();
  expect(await site.line(({ event }) => event === 'run_finished')).toMatchObject({ outcome: 'PROVISIONED' });
  early.bootNumber += 1;
  discovery.send(provisionedEvent(nodes, early));
  expect([await isServing(app), await metric(app, 'database_unavailable')]).toEqual([false, 1]);
  expect((await member.run('status')).out).toContain('the database is unavailable');
  expect((await member.run('pause')).err).toContain('cannot pause the cluster');
  expect(site.lines.filter(({ event }) => event === 'run_started')).toHaveLength(1);

  await postgres().start();
  await late.called('Restart');
  late.bootNumber += 1;
  discovery.send(provisionedEvent(nodes, late));
  const confirmed = () => subscriber.events.filter(({ type }) => type === EventType.NODE_CONFIRMED);
  await expect
    .poll(() =>
      confirmed()
        .map(({ identity }) => identity)
        .sort(),
    )
    .toEqual([early.identity, late.identity]);
  const [head] = await postgres().sql<{ log_id: string }>(name, 'select log_id from slipway_lab.log_head');
  expect(subscriber.received).toEqual(numbered(head?.log_id ?? '', subscriber.events.length));
  await expect.poll(() => isServing(app)).toBe(true);
  expect(JSON.stringify(site.lines)).not.toContain(postgres().password);
});

it('starts no runs while it has a lease but cannot write events', async () => {
  const { name, url } = await postgres().createDatabase();
  const [discovery, nodes] = [await startDiscovery(), await startNodes()];
  const member = await startMember(url, 'a', { discovery: discovery.address });
  const node = nodes.add('a.example.net');
  await expect.poll(() => isServing(member.app)).toBe(true);
  await postgres().sql(name, 'revoke insert on slipway_lab.events from slipway');
  await pauseAndResume(member);
  await member.site.line(({ event }) => event === 'database_unavailable');
  discovery.send(sighting(nodes, node));
  await expect
    .poll(async () => (await member.run('why', node.identity, '--verbose')).out)
    .toContain('permission denied');
  expect(await metric(member.app, 'queue_entries')).toBe(1);
  await postgres().sql(name, 'grant insert on slipway_lab.events to slipway');
  await node.called('Restart');
});

it('sends LOG_REPLACED after a restore, to open watches and to a subscriber whose position exists again', async () => {
  const { name, url } = await postgres().createDatabase();
  const [a, b] = [await startMember(url, 'a'), await startMember(url, 'b')];
  const open = follow([a, b]);
  await pauseAndResume(a);
  await expect.poll(() => open.received).toHaveLength(2);
  const dump = await postgres().dump(name);
  await pauseAndResume(a);
  await expect.poll(() => open.received).toHaveLength(4);
  const old = logIdOf(open.received[0]);

  await postgres().sql(name, 'alter schema slipway_lab rename to slipway_replaced');
  await postgres().restore(name, dump, ['--single-transaction']);
  await pauseAndResume(b, 2);
  await expect.poll(() => open.received).toHaveLength(11);
  const replaced = [`LOG_REPLACED ${old}:5`, ...numbered(logIdOf(open.received.at(-1)), 6)];
  expect(open.received).toEqual([...numbered(old, 4), ...replaced]);
  const returning = follow([a], { logId: old, sequence: 4n });
  await expect.poll(() => returning.received).toEqual(replaced);
  for (const { app } of [a, b]) await expect.poll(() => isServing(app)).toBe(true);
});

it('keeps a pause that a restore removes, and logs it once in the new log', async () => {
  const { name, url } = await postgres().createDatabase();
  const [a, b] = [await startMember(url, 'a'), await startMember(url, 'b')];
  const dump = await postgres().dump(name);
  await a.run('pause', 'the helper is wrong');
  const pause = () => postgres().sql(name, 'select * from slipway_lab.pause');
  const types = async () =>
    (await postgres().sql(name, 'select type from slipway_lab.events order by sequence')).map(
      ({ type }) => type,
    );
  const before = await pause();
  await expect.poll(types).toEqual(['PAUSED']);
  await expect.poll(() => metric(b.app, 'paused')).toBe(1);

  await postgres().sql(name, 'alter schema slipway_lab rename to slipway_replaced');
  await postgres().restore(name, dump, ['--single-transaction']);
  await expect.poll(pause).toEqual(before);
  expect([await metric(a.app, 'paused'), await metric(b.app, 'paused')]).toEqual([1, 1]);
  await expect.poll(types).toEqual(['PAUSED']);
  await expect.poll(async () => (await b.run('resume')).code).toBe(0);
  await expect.poll(() => metric(a.app, 'paused')).toBe(0);
  await expect.poll(types).toEqual(['PAUSED', 'RESUMED']);
});

it('resumes with a new log ID after the database is dropped, recreated and restored', async () => {
  const { name, url } = await postgres().createDatabase();
  const member = await startMember(url, 'a');
  const subscriber = follow([member]);
  const dump = await postgres().dump(name);
  await pauseAndResume(member);
  await expect.poll(() => subscriber.received).toHaveLength(2);
  await postgres().sql('postgres', `drop database ${name} with (force)`);
  await postgres().sql('postgres', `create database ${name} owner slipway`);
  await expect.poll(() => isServing(member.app)).toBe(false);
  await postgres().restore(name, dump, []);
  await expect
    .poll(() => subscriber.received.at(-1))
    .toBe(`LOG_REPLACED ${logIdOf(subscriber.received[0])}:3`);
  await expect.poll(() => isServing(member.app)).toBe(true);
});

it('follows a failover to an asynchronous standby, and never reuses a number under the old ID', async () => {
  const { name } = await postgres().createDatabase();
  let primary = postgres().port;
  const proxy = createServer((client) => {
    const server = connect(primary, '127.0.0.1');
    for (const [from, to] of [
      [client, server],
      [server, client],
    ] as const) {
      from.on('error', () => to.destroy()).pipe(to);
    }
  });
  const member = await startMember(postgres().url(name, await listenAnywhere(proxy, '127.0.0.1')), 'a');
  const subscriber = follow([member]);
  await using standby = await postgres().createStandby();
  await standby.sql('postgres', `alter system set primary_conninfo = ''`);
  await standby.stop();
  await pauseAndResume(member);
  await expect.poll(() => subscriber.received).toHaveLength(2);
  const old = logIdOf(subscriber.received[0]);

  await standby.start();
  primary = standby.port;
  await postgres().kill();
  await postgres().start();
  await expect.poll(async () => (await member.run('status')).out).toContain('read-only');
  await standby.sql('postgres', 'select pg_promote()');
  await pauseAndResume(member, 2);
  await expect.poll(() => subscriber.received).toHaveLength(7);
  const current = logIdOf(subscriber.received.at(-1));
  expect(current).not.toBe(old);
  expect(subscriber.received).toEqual([
    ...numbered(old, 2),
    `LOG_REPLACED ${old}:3`,
    ...numbered(current, 4),
  ]);
});

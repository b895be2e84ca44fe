// Tests members that start or stop while the database is unusable, and how a member handles its password.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { EventType } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import {
  isServing,
  provisionedEvent,
  Site,
  sighting,
  startDiscovery,
  startNodes,
} from '../integration/provisioner-support.ts';
import { freePort } from '../support/free-ports.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { follow, startMember } from '../support/postgres/members.ts';

const postgres = sharedPostgres();

it('waits for a database that is down at start, and says so in its readiness and metrics', async () => {
  const { url } = await postgres().createDatabase();
  const [site, discovery, port] = [new Site(), await startDiscovery(), await freePort()];
  const get = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { headers: { connection: 'close' } });
    return `${response.status} ${await response.text()}`;
  };
  await postgres().kill();
  const starting = site.start([discovery.address], { cluster: { url }, monitor_port: port });
  try {
    await Promise.race([starting, site.line(({ event }) => event === 'monitor_listening')]);
    expect(await get('/livez')).toMatch(/^200 /);
    expect(await get('/readyz')).toMatch(/^503 .*ECONNREFUSED/);
    expect(await get('/metrics')).toMatch(/^slipway_provisioner_database_unavailable\S* 1$/m);
  } finally {
    await postgres().start();
  }
  await starting;
  await expect.poll(() => get('/readyz')).toMatch(/^200 /);
  expect(JSON.stringify(site.lines)).not.toContain(postgres().password);
});

it('does not wait if the password is wrong or missing, or the database does not exist', async () => {
  const { url } = await postgres().createDatabase();
  const { password } = postgres();
  for (const wrong of [url.replace(password, 'x'), url.replace(`:${password}`, ''), `${url}x`]) {
    await expect(startMember(wrong, 'a')).rejects.toMatchObject({ reason: 'CANNOT_START' });
  }
});

it('confirms a node whose NODE_CONFIRMED event was still unwritten when its owner stopped', async () => {
  const { name, url } = await postgres().createDatabase();
  const [discovery, nodes] = [await startDiscovery(), await startNodes()];
  const first = await startMember(url, 'a', { discovery: discovery.address });
  const node = nodes.add('a.example.net');
  await expect.poll(() => isServing(first.app)).toBe(true);
  discovery.send(sighting(nodes, node));
  const states = () => postgres().sql(name, 'select state from slipway_lab.node_records');
  await expect.poll(states).toEqual([{ state: 'AWAITING_CONFIRMATION' }]);
  await postgres().sql(name, 'revoke insert on slipway_lab.events from slipway');
  node.bootNumber += 1;
  discovery.send(provisionedEvent(nodes, node));
  await first.site.line(({ event }) => event === 'database_unavailable');
  await first.app.stop();
  expect(first.app.exitCode).toBe(1);
  expect(await states()).toEqual([{ state: 'AWAITING_CONFIRMATION' }]);

  await postgres().sql(name, 'grant insert on slipway_lab.events to slipway');
  const next = await startDiscovery();
  const second = await startMember(url, 'b', { discovery: next.address });
  const subscriber = follow([second]);
  await expect.poll(() => isServing(second.app)).toBe(true);
  next.send(provisionedEvent(nodes, node));
  await expect
    .poll(() => subscriber.events.filter(({ type }) => type === EventType.NODE_CONFIRMED))
    .toHaveLength(1);
  await second.app.stop();
  expect(second.app.exitCode).toBe(0);
});

it.each([
  { cause: { records_stored: false }, privilege: 'insert, update on slipway_lab.node_records' },
  { cause: { handed_over: false }, privilege: 'delete on slipway_lab.members' },
])('exits with 1 if it stops without $privilege, and loses no node', async ({ cause, privilege }) => {
  const { name, url } = await postgres().createDatabase();
  const [discovery, nodes] = [await startDiscovery(), await startNodes()];
  const { app, site } = await startMember(url, 'a', { discovery: discovery.address });
  await expect.poll(() => isServing(app)).toBe(true);
  await postgres().sql(name, `revoke ${privilege} from slipway`);
  discovery.send(sighting(nodes, nodes.add('a.example.net')));
  await site.line(({ event }) => event === 'run_finished');
  await app.stop();
  expect(app.exitCode).toBe(1);
  expect(site.lines).toContainEqual(expect.objectContaining({ event: 'stop_incomplete', ...cause }));

  await postgres().sql(name, `grant ${privilege} to slipway`);
  await startMember(url, 'b', { discovery: (await startDiscovery()).address });
  const states = () => postgres().sql(name, 'select state from slipway_lab.node_records');
  await expect.poll(states).toEqual([{ state: 'AWAITING_CONFIRMATION' }]);
});

it('exits with 1 if it stops after its lease has lapsed, although it has no unwritten events', async () => {
  const { url } = await postgres().createDatabase();
  const site = new Site();
  const app = await site.start([(await startDiscovery()).address], { cluster: { url, lease: '3s' } });
  await expect.poll(() => isServing(app)).toBe(true);
  await postgres().kill();
  try {
    await site.line(({ event }) => event === 'lease_lapsed');
    await app.stop();
  } finally {
    await postgres().start();
  }
  expect(app.exitCode).toBe(1);
  expect(site.lines).toContainEqual(
    expect.objectContaining({ event: 'stop_incomplete', handed_over: false }),
  );
});

it.each([
  ['withholds PGPASSWORD from the helper if the member uses it', true],
  ["passes PGPASSWORD to the helper if it is not the member's", false],
])('%s', async (_title, isUsed) => {
  const { url } = await postgres().createDatabase();
  const { password } = postgres();
  vi.stubEnv('PGPASSWORD', isUsed ? password : 'inventory');
  onTestFinished(() => void vi.unstubAllEnvs());
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const file = join(site.folder, 'seen');
  site.write('helper.sh', `#!/bin/sh\necho "$PGPASSWORD" > ${file}.tmp\nmv ${file}.tmp ${file}\n`);
  const cluster = { url: isUsed ? url.replace(`:${password}`, '') : url };
  const app = await site.start([discovery.address], { cluster });
  await expect.poll(() => isServing(app)).toBe(true);
  discovery.send(sighting(nodes, nodes.add('a.example.net')));
  await expect.poll(() => existsSync(file)).toBe(true);
  expect(readFileSync(file, 'utf8').trim()).toBe(isUsed ? '' : 'inventory');
});

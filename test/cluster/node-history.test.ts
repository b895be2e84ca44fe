// Tests that a node's past survives a takeover and a restore of the database.

import { expect, it } from 'vitest';
import {
  isServing,
  provisionedEvent,
  sighting,
  startDiscovery,
  startNodes,
} from '../integration/provisioner-support.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { startMember, type TestMember } from '../support/postgres/members.ts';

const postgres = sharedPostgres();

async function setUp() {
  const [database, discovery, nodes] = [
    await postgres().createDatabase(),
    await startDiscovery(),
    await startNodes(),
  ];
  const node = nodes.add('n1.example.net');
  const start = async (name: string) => {
    const member = await startMember(database.url, name, { discovery: [discovery.address] });
    await expect
      .poll(async () => (await member.run('cluster')).out)
      .toMatch(new RegExp(`^${name} +active +256 `, 'm'));
    return member;
  };
  const boot = ({ site }: TestMember, report: typeof sighting, until: string) => {
    site.lines.length = 0;
    node.bootNumber += 1;
    discovery.send(report(nodes, node));
    return site.line(({ event }) => event === until);
  };
  const provision = async (member: TestMember) => {
    await boot(member, sighting, 'run_finished');
    await boot(member, provisionedEvent, 'node_confirmed');
  };
  return { database, node, start, boot, provision };
}

it('reports a loop at the third return, although the owner has changed', async () => {
  const { start, boot, provision } = await setUp();
  const first = await start('a');
  for (let round = 0; round < 3; round += 1) await provision(first);
  await first.app.stop();
  expect(await boot(await start('b'), sighting, 'provision_loop')).toMatchObject({ times: 3 });
});

it('lists a node that was confirmed after the dump that is restored', async () => {
  const { database, node, start, provision } = await setUp();
  const member = await start('a');
  const dump = await postgres().dump(database.name);
  await provision(member);
  const listed = async () => (await member.run('fleet', '--state', 'confirmed')).out;
  expect(await listed()).toContain(node.identity);
  await postgres().sql(database.name, 'alter schema slipway_lab rename to slipway_replaced');
  await postgres().restore(database.name, dump, ['--single-transaction']);
  await member.site.line(({ event }) => event === 'event_log_replaced');
  await expect.poll(() => isServing(member.app)).toBe(true);
  await expect.poll(listed).toContain(node.identity);
  expect((await member.run('host', node.identity)).out).toMatch(/^ *state +confirmed/m);
});

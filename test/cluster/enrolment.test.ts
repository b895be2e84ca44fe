// Tests limited tokens and approvals across the members of a cluster.

import { assert, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { scrape } from '../../cli/demo/launch/scrape.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { collect, KeySite } from '../support/e2e/node-keys/site.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const names = ['a', 'b', 'c'];

function identitiesOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${String(index + 1).padStart(5, '0')}.test`);
}

test('three members enrol five of 100 machines with a five-use token although one is killed, and share approvals', async () => {
  const database = await postgres().createDatabase();
  const site = await KeySite.prepare({ node_keys: 'required', interval: '3s' });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  site.configure('discovery', { interval: '3s', report_interval: '3s' });
  const startMember = async (name: string) => {
    const { api, monitor } = await freePorts(['api', 'monitor']);
    const cluster = { name, url: database.url, lease: '5s' };
    site.configure(
      'provisioner',
      { listen: `127.0.0.1:${api}`, monitor_port: monitor, data_dir: name, empty_store: 'open', cluster },
      name,
    );
    const program = site.service('provisioner', name);
    const owned = async () => (await scrape(monitor))?.sum('slipway_provisioner_cluster_partitions_owned');
    await eventually(`the share of ${name}`, async () => (await owned()) === shareOf(name, names).size);
    return { api, program };
  };
  const startSwarm = async (prefix: string, nodes: number, flags: readonly string[]) => {
    site.spawn(prefix, [
      ...['mock-node', '--node-key', '--nodes', String(nodes), '--identity', `${prefix}.test`],
      ...['--call-home-keep-open', '--share-certificate', '--start-within', '0s'],
      ...['--discovery', `127.0.0.1:${site.ports.nodes}`, '--jwt-file', await site.token(prefix, flags)],
    ]);
  };
  const confirmed = async (match: string) =>
    (await collect(site.client.nodes({ match, states: ['CONFIRMED'] }))).map(({ identity }) => identity);
  const [members] = await Promise.all([Promise.all(names.map(startMember)), site.startDiscovery()]);
  site.connectTo(members[0]?.api ?? 0);

  // The pause lets all claims start at once, and the held helper keeps the winners' runs open until the kill.
  await site.client.pause('until every machine is queued');
  const racers = identitiesOf('race', 100);
  const answers = racers.map((identity) => site.holdHelper(identity));
  await Promise.all([
    startSwarm('race', 100, ['--uses', '5']),
    startSwarm('wait', 12, ['--require-approval']),
  ]);
  await eventually('112 queued machines', async () => (await site.client.totals()).total === 112);
  await site.client.resume();
  const victim = await eventually('a claim', () =>
    members.find(({ program }) => program.output.includes('"ENROLLED"')),
  );
  await victim.program.end();
  for (const answer of answers) answer();
  const [first, second] = members.filter((member) => member !== victim);
  assert(first && second);
  site.connectTo(first.api);

  const exhausted = { match: 'race-*', reasons: ['TOKEN_EXHAUSTED'] };
  await eventually('95 refusals', async () => (await site.client.totals(exhausted)).total === 95);
  await eventually('five confirmations', async () => (await confirmed('race-*')).length >= 5);
  const bound = (await collect(site.client.identities())).map(({ identity }) => identity);
  expect(bound).toHaveLength(5);
  expect(await confirmed('race-*')).toEqual(bound);
  expect(racers.filter((identity) => site.helperCalls(identity).length > 0)).toEqual(bound);
  expect(await postgres().sql(database.name, 'select used::int from slipway_default.counters')).toEqual([
    { used: 5 },
  ]);

  const waiting = identitiesOf('wait', 12);
  await expect.poll(async () => (await site.run('identity', 'pending')).match(/wait-\S+/g)).toEqual(waiting);
  site.connectTo(second.api);
  // A busy member can miss the deadline for its part of the list, and the command then warns.
  await eventually('12 approvals', async () => {
    await site.cli('identity', 'approve', '--all', '--yes');
    return (await collect(site.client.identities({ match: 'wait-*' }))).length === waiting.length;
  });
  await expect.poll(() => confirmed('wait-*')).toEqual(waiting);
  // Approving everything must not lift a token's limit.
  expect(await collect(site.client.identities({ match: 'race-*' }))).toHaveLength(5);
});

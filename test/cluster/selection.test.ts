// Tests the filters that the owners of nodes evaluate, in a cluster of two members.

import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { connect } from '../../client/index.ts';
import { untilBalanced } from '../support/e2e/cluster.ts';
import { operatorEnvironment } from '../support/e2e/fleet-command.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { FaultProxy } from '../support/fault-proxy.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { ClusterSite } from './support/site.ts';

const postgres = sharedPostgres();
const numbers = [1, 2, 3, 4, 5, 6, 7, 8];
const named = (...some: number[]) => some.map((number) => `node-0000${number}.test`);

test('selects the nodes of all members by profile, data, finding and exclusion, or refuses', async () => {
  const site = await ClusterSite.start(postgres());
  const { directory, trust } = site.stack;
  const writeProfiles = (content: string) => {
    const files = [{ path: 'motd', content }];
    const profiles = [
      { name: 'web', match: { identity: 'node-0000[1-6].test' }, files },
      { name: 'db', match: { identity: '*' }, files },
    ];
    writeFileSync(join(directory, 'profiles.yaml'), stringify({ data: 'nodes.csv', profiles }));
  };
  const rows = numbers.map((number) => `${named(number)},r${number % 2}`);
  writeFileSync(join(directory, 'nodes.csv'), ['identity,Rack', ...rows].join('\n'));
  writeProfiles('old');
  const { member: a } = await site.addMember('a');
  const { member: b } = await site.addMember('b');
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  await site.addSwarm('node', numbers.length);
  const env = { ...operatorEnvironment(site.stack), SLIPWAY_PROVISIONER: a.address };
  const run = (line: string, more = {}) => slipway(line.split(' '), { env: { ...env, ...more } });
  const listed = async (filters: string) =>
    JSON.parse((await run(`fleet --json ${filters}`)).out).records.map(
      ({ identity }: { identity: string }) => identity,
    );
  await expect.poll(() => listed('--health well')).toEqual(named(...numbers));

  expect(await listed('--profile db')).toEqual(named(7, 8));
  expect(await listed('--profile web,db --data rack=r1 --exclude *3.test')).toEqual(named(1, 5, 7));
  expect(await listed('--profile web --sort identity --reverse --limit 2')).toEqual(named(6, 5));
  expect(await listed('--profile db,(none)')).toEqual(named(7, 8));
  for (const [filter, message] of Object.entries({
    '--profile wbe': 'did you mean web',
    '--finding OUTDATE': 'did you mean OUTDATED',
    '--data row=1': 'column "row"',
  })) {
    for (const command of ['fleet', 'plan', 'update --yes', 'restart --yes'])
      expect(await run(`${command} ${filter}`)).toMatchObject({
        code: 2,
        err: expect.stringContaining(message),
      });
  }

  const viewer = {
    SLIPWAY_TLS_CERT: join(trust?.certificates ?? '', 'viewer.pem'),
    SLIPWAY_TLS_KEY: join(trust?.certificates ?? '', 'viewer-key.pem'),
  };
  expect(await run('fleet --profile web', viewer)).toMatchObject({ code: 0 });
  for (const filter of ['rack=r1', 'unknown=1'])
    expect(await run(`fleet --data ${filter}`, viewer)).toMatchObject({ code: 5, out: '' });

  writeProfiles('new');
  await expect.poll(() => listed('--finding OUTDATED')).toEqual(named(...numbers));
  expect((await run('plan --profile web --data rack=r1')).out).toContain(
    'slipway update --profile web --data rack=r1',
  );
  expect(await run('update --profile web --data rack=r1 --yes')).toMatchObject({ code: 0 });
  await expect.poll(() => listed('--health well')).toEqual(named(1, 3, 5));
  expect((await run('status')).out).toMatch(/^nodes +8 nodes: 3 well, 5 outdated$/m);

  await b.end('SIGKILL');
  const during = await run('update --exclude *1.test --dry-run --json');
  // The command either refuses, or has waited for the takeover and selects the nodes of both members.
  if (during.code === 0) expect(JSON.parse(during.out).results).toHaveLength(5);
  else expect(during).toMatchObject({ code: 4, err: expect.stringContaining('cannot filter by exclude') });
  await expect.poll(() => listed('--finding OUTDATED')).toEqual(named(2, 4, 6, 7, 8));
});

test('lists the current state and holds rollouts while records cannot be written, and recovers from a crash', async () => {
  const site = await ClusterSite.start(postgres(), {}, [
    { name: 'web', match: { identity: '*' }, files: [{ path: 'motd', content: 'hello' }] },
  ]);
  const { member: a } = await site.addMember('a');
  const { member: b } = await site.addMember('b');
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  await site.addSwarm('node', numbers.length);
  const env = { ...operatorEnvironment(site.stack), SLIPWAY_PROVISIONER: a.address };
  const healths = async () =>
    JSON.parse((await slipway(['fleet', '--json'], { env })).out).records.map(
      ({ health }: { health: string }) => health,
    );
  await expect.poll(healths).toEqual(numbers.map(() => 'NODE_HEALTH_WELL'));

  await site.sql('alter table $schema.node_records add constraint unwritable check (false) not valid');
  // These nodes have no stored record at all.
  await site.addSwarm('late', numbers.length);
  const all = (health: string) => [...numbers, ...numbers].map(() => health);
  await expect.poll(healths).toEqual(all('NODE_HEALTH_WELL'));
  expect(await slipway(['shutdown', ...named(1)], { env })).toMatchObject({ code: 0 });
  const withOneStopped = all('NODE_HEALTH_WELL').with(numbers.length, 'NODE_HEALTH_INACTIVE');
  await expect.poll(healths).toEqual(withOneStopped);
  expect(await site.sql('select distinct state from $schema.node_records')).toEqual([{ state: 'CONFIRMED' }]);

  const shutDownAll = (...flags: string[]) => slipway(['shutdown', '--all', '--yes', ...flags], { env });
  expect(await shutDownAll('--wait', '2s')).toMatchObject({
    code: 1,
    out: expect.stringContaining('recent changes are not written'),
  });
  const id = (await shutDownAll('--detach')).out.trim();
  expect(await healths()).toEqual(withOneStopped);

  await Promise.all([a.end('SIGKILL'), b.end('SIGKILL')]);
  await site.sql('alter table $schema.node_records drop constraint unwritable');
  await a.start();
  expect(await slipway(['rollout', 'show', id, '--follow'], { env })).toMatchObject({ code: 0 });
  await expect.poll(healths).toEqual(all('NODE_HEALTH_INACTIVE'));
});

test('shows no node as well, and selects none, while its owner keeps its lease but does not answer', async () => {
  const site = await ClusterSite.start(postgres(), {}, [
    { name: 'web', match: { identity: '*' }, files: [{ path: 'motd', content: 'hello' }] },
  ]);
  const { member: a } = await site.addMember('a');
  const { member: b } = await site.addMember('b');
  const linkToB = await FaultProxy.start({ target: b.address });
  onTestFinished(() => linkToB[Symbol.asyncDispose]());
  const settings = parse(readFileSync(b.configFile, 'utf8'));
  settings.cluster.advertise = linkToB.address;
  writeFileSync(b.configFile, stringify(settings));
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  await site.addSwarm('node', numbers.length);
  const run = (line: string, { address } = a) =>
    slipway(line.split(' '), { env: { ...operatorEnvironment(site.stack), SLIPWAY_PROVISIONER: address } });
  const well = async () =>
    JSON.parse((await run('fleet --json')).out)
      .records.filter(({ health }: { health: string }) => health === 'NODE_HEALTH_WELL')
      .map(({ identity }: { identity: string }) => identity);
  await expect.poll(well).toEqual(named(...numbers));

  linkToB.set({ kind: 'BLACK_HOLE' });
  const ofA = await well();
  const [ofB] = named(...numbers).filter((name) => !ofA.includes(name));
  expect(ofA).not.toEqual([]);
  await site.sql('alter table $schema.node_records add constraint unwritable check (false) not valid');
  expect(await run(`shutdown ${ofB}`, b)).toMatchObject({ code: 0 });
  expect(await well()).toEqual(ofA);
  const warning = expect.stringContaining('out of date or missing: member b does not answer');
  expect(await run('fleet')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/counts may be out of date.*record that may be/s),
    err: warning,
  });
  expect(await run('fleet --state shut-down --json')).toMatchObject({ code: 0, err: warning });
  for (const command of ['update', 'restart'])
    expect(await run(`${command} --all --yes --wait 1s`)).toMatchObject({ code: 4, err: warning });

  await site.sql('alter table $schema.node_records drop constraint unwritable');
  const env = { ...operatorEnvironment(site.stack), SLIPWAY_PROVISIONER: a.address };
  const commands = ['fleet --format ansible', 'plan', 'restart --all --dry-run'].map((line) =>
    promisify(execFile)(process.execPath, ['dist/cli/main.js', ...line.split(' ')], { env }),
  );
  const waiting = new Set<unknown>();
  for (const { child } of commands)
    child.stderr?.on(
      'data',
      (text) => String(text).includes('Waiting for the current') && waiting.add(child),
    );
  await expect.poll(() => waiting.size).toBe(commands.length);
  linkToB.set({ kind: 'RESET' });
  linkToB.set({ kind: 'PASS' });
  const [inventory, plan, restart] = (await Promise.all(commands)).map(({ stdout }) => stdout);
  expect(inventory).toContain(ofA[0]);
  expect(plan).toContain('unchanged');
  expect(restart).toContain('Selected 8 nodes');
  await expect.poll(well).toEqual(named(...numbers).filter((name) => name !== ofB));
});

test('waits for the slow assessments of all members, but not for nodes that are switched off', async () => {
  const profilesWith = (content: string) => [
    { name: 'web', match: { identity: '*' }, files: [{ path: 'motd', content }] },
  ];
  const site = await ClusterSite.start(postgres(), {}, profilesWith('old'));
  const { member: a } = await site.addMember('a');
  const { member: b } = await site.addMember('b');
  await Promise.all([a.start(), b.start()]);
  await untilBalanced([a, b]);
  const swarm = await site.addSwarm('node', numbers.length);
  const env = { ...operatorEnvironment(site.stack), SLIPWAY_PROVISIONER: a.address };
  const client = connect({ env });
  onTestFinished(() => client.close());
  await expect.poll(async () => (await client.health()).nodes?.well).toBe(8);
  await expect
    .poll(async () => (await slipway(['fleet', '--json'], { env })).out.match(/"lastSeenAt": "/g))
    .toHaveLength(8);
  await swarm.end();

  // An assessment reads the node's deliveries from this table.
  const locked = site.sql('lock table $schema.keyed; select pg_sleep(120)').catch(() => {});
  const holder = "from pg_stat_activity where wait_event = 'PgSleep' and datname = current_database()";
  await expect.poll(() => site.sql(`select pid ${holder}`)).toHaveLength(1);
  writeFileSync(join(site.stack.directory, 'profiles.yaml'), stringify({ profiles: profilesWith('new') }));
  await expect.poll(async () => (await client.health()).unassessed).toBe(8);
  const totals = client.totals({ findings: ['OUTDATED'] });
  const lines = [
    'update --dry-run --json',
    'restart --dry-run',
    'plan --json',
    'fleet --csv',
    'fleet --json',
    'fleet --format ansible',
  ];
  const progress = lines.map(() => '');
  const commands = lines.map((line, index) => {
    // A real process also shows that the wait keeps it alive.
    const args = ['dist/cli/main.js', ...line.split(' '), '--finding', 'OUTDATED'];
    const command = promisify(execFile)(process.execPath, args, { env });
    command.child.stderr?.on('data', (text) => {
      progress[index] += text;
    });
    return command;
  });
  await expect.poll(() => progress).toEqual(lines.map(() => expect.stringContaining('to check 8 nodes')));
  await site.sql(`select pg_cancel_backend(pid) ${holder}`);
  await locked;

  for (const { stdout } of await Promise.all(commands))
    for (const name of named(...numbers)) expect(stdout).toContain(name);
  expect(await totals).toMatchObject({ total: 8 });
  expect((await slipway(['status', '--json'], { env })).out).not.toContain('unassessed');
});

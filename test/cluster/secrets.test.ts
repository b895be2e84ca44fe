// Tests a cluster in which only one member lacks a secret, with real agents.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { assert, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { scrape } from '../../cli/demo/launch/scrape.ts';
import { shareOf } from '../../services/provisioner/cluster/placement.ts';
import { partitionOf } from '../../services/provisioner/model/partition.ts';
import { Machine } from '../support/e2e/node-keys/machine.ts';
import { eventually } from '../support/e2e/node-keys/program.ts';
import { KeySite } from '../support/e2e/node-keys/site.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';

const postgres = sharedPostgres();
const members = ['a', 'b'];
const polling = { timeout: 120_000, interval: 500 };

const profilesOf = (version: string) => `
secrets_dir: values
profiles:
  - name: db
    match: { identity: "db-*" }
    secrets: [db]
    certificate: { directory: tls }
    files: [{ path: conf, content: "${version} {{ secrets.db }}" }]
  - name: web
    match: { identity: "web-*" }
    secrets: [own]
    files: [{ path: conf, content: "${version} {{ secrets.own }}" }]
`;

/** Returns the names of nodes that a member owns. */
function nodesOf(member: string, role: string): string[] {
  const names = Array.from({ length: 50 }, (_, index) => `${role}-${index}.test`);
  return names.filter((name) => shareOf(member, members).has(partitionOf(name)));
}

async function startSite() {
  const database = await postgres().createDatabase();
  const site = await KeySite.prepare({ node_keys: 'required', helper: undefined });
  onTestFinished(({ task }) => site.close(task.result?.state === 'fail'));
  site.configure('discovery', { report_interval: '2s', check_in_interval: '2s' });
  const write = (name: string, text: string, to = members) => {
    for (const path of to.map((member) => site.path(`files-${member}`, name))) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text, { mode: 0o600 });
    }
  };
  write('profiles.yaml', profilesOf('v1'));
  const start = async (name: string) => {
    const { api, monitor } = await freePorts(['api', 'monitor']);
    const cluster = { name, url: database.url, lease: '30s' };
    const own = {
      listen: `127.0.0.1:${api}`,
      monitor_port: monitor,
      data_dir: name,
      empty_store: 'open',
      cluster,
    };
    site.configure('provisioner', { ...own, profiles: `files-${name}/profiles.yaml` }, name);
    site.service('provisioner', name);
    const owned = async () => (await scrape(monitor))?.sum('slipway_provisioner_cluster_partitions_owned');
    await eventually(`the share of ${name}`, async () => (await owned()) === shareOf(name, members).size);
    return api;
  };
  const [apis] = await Promise.all([Promise.all(members.map(start)), site.startDiscovery()]);
  return { site, apis, write };
}

test('a secret that one member lacks affects only the nodes that need it from that member', async () => {
  const { site, apis, write } = await startSite();
  const [dbOfA, dbOfB, webOfA, webOfB] = ['db', 'web'].flatMap((role) =>
    members.map((each) => nodesOf(each, role)[0]),
  );
  assert(dbOfA && dbOfB && webOfA && webOfB && apis[0] && apis[1]);
  site.connectTo(apis[1]);
  const identities = [dbOfA, dbOfB, webOfA, webOfB];
  const machines = await Promise.all(
    identities.map(async (each) => (await Machine.prepare(site, each, {})).start()),
  );
  const contents = () => machines.map((machine) => readFileSync(machine.path('node/conf'), 'utf8'));

  // The members have started without any secret, and new machines wait.
  await expect.poll(async () => (await site.record(dbOfB))?.reason, polling).toBe('SECRET_MISSING');
  write('values/db', 'shared');
  write(`values/own/${webOfA}`, 'first');
  write(`values/own/${webOfB}`, 'second');
  for (const identity of identities) await site.confirmed(identity);
  expect(contents()).toEqual(['v1 shared', 'v1 shared', 'v1 first', 'v1 second']);

  rmSync(site.path('files-b/values/db'));
  write('profiles.yaml', profilesOf('v2'));
  for (const api of apis) {
    site.connectTo(api);
    const reasons = async () => {
      const { nodes } = JSON.parse(await site.run('plan', '--json'));
      return identities.map(
        (name) => nodes.find(({ identity }: { identity: string }) => identity === name)?.reason ?? '',
      );
    };
    await expect.poll(reasons, polling).toEqual(['', 'SECRET_MISSING', '', '']);
  }
  expect((await site.client.status()).siteProblems?.problems).toContainEqual(
    expect.objectContaining({ kind: 'SECRET_MISSING', subject: 'db', members: ['b'] }),
  );
  // The member that lacks the secret plans and drives the rollout.
  await site.run('update', '--all', '--yes');
  expect(contents()).toEqual(['v2 shared', 'v1 shared', 'v2 first', 'v2 second']);

  const certificate = machines[1]?.path('node/tls/cert.pem') ?? '';
  rmSync(certificate);
  await expect.poll(() => readFileSync(certificate, 'utf8'), polling).toContain('BEGIN CERTIFICATE');

  write('values/db', 'another value', ['b']);
  await expect.poll(async () => (await site.cli('plan')).err, polling).toContain('different profiles');
  write('values/db', 'shared', ['b']);
  await expect.poll(async () => (await site.cli('plan')).code, polling).toBe(0);
  await site.run('update', '--all', '--yes');
  expect(contents()[1]).toBe('v2 shared');
}, 600_000);

// Runs the example inventory service against a cluster with a real agent and mock nodes, and compares it with `slipway fleet`.

import { X509Certificate } from 'node:crypto';
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { connect } from '../../client/index.ts';
import { siteToBackUp } from '../support/backup-suite.ts';
import type { RecordJson } from '../support/e2e/fleet-command.ts';
import { startProcess, startService, startSlipway } from '../support/e2e/site-processes.ts';
import { sharedPostgres } from '../support/postgres/fixture.ts';
import { Receiver } from '../support/webhooks/receiver.ts';

const postgres = sharedPostgres();
const patiently = { timeout: 180_000, interval: 500 };
const real = 'real.example.net';

async function openSite() {
  const { url } = await postgres().createDatabase();
  const { root, site, file, run, ok, address } = await siteToBackUp(url);
  appendFileSync(join(site, 'provisioner.yaml'), 'empty_store: open\n');
  const ports = await freePorts(['inventory', 'member', 'first', 'moved']);
  const receiver = await Receiver.start();
  const webhook = {
    name: 'cmdb',
    url: `http://${receiver.address}/`,
    secret_file: receiver.secretFile,
    batch: 100,
  };
  const settings = `events: { max_count: 1000 }\nwebhooks: [${JSON.stringify(webhook)}]\n`;
  appendFileSync(join(site, 'provisioner.yaml'), settings);
  const profile = { name: 'web', match: { identity: '*' }, certificate: { directory: 'tls' } };
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  for (const name of ['agent.yaml', 'provisioning.jwt']) copyFileSync(join(site, name), join(root, name));
  await ok('operator', 'add', 'inventory', '--viewer', '--site', site, '--pem', join(root, 'viewer'));

  const discovery = parse(readFileSync(join(site, 'discovery.yaml'), 'utf8')).listen_nodes;
  const fleet = async () => {
    const { out } = await run('fleet', '--json', '--provisioner', address);
    return JSON.parse(out || '{}').records?.map(toEntry);
  };
  const inventory = () =>
    fetch(`http://127.0.0.1:${ports.inventory}/nodes`, { signal: AbortSignal.timeout(10_000) })
      .then((response) => response.json() as Promise<Record<string, unknown>[]>)
      .catch(() => []);
  return {
    ...{ root, site, file, ports, address, receiver, inventory },
    ok: (...argv: string[]) => ok(...argv, '--provisioner', address),
    savedSequence: () => JSON.parse(readFileSync(join(root, 'inventory.json'), 'utf8')).position.sequence,
    restore: () => ok('restore', file, site, '--force'),
    startServices: () => [
      startService('discovery', site),
      startService('provisioner', site, { SLIPWAY_CLUSTER_NAME: 'a' }),
    ],
    startSecondMember: () =>
      startService('provisioner', site, {
        SLIPWAY_CLUSTER_NAME: 'b',
        SLIPWAY_LISTEN: `127.0.0.1:${ports.member}`,
        SLIPWAY_DATA_DIR: join(root, 'b'),
      }),
    startAgent: (rack: string) =>
      startService('agent', root, { SLIPWAY_IDENTITY: real, SLIPWAY_LABELS: `rack=${rack}` }),
    startMock: (name: string, ...flags: string[]) =>
      startSlipway([
        ...['mock-node', '--node-key', '--discovery', discovery, '--dir', join(root, 'nodes')],
        ...['--jwt-file', join(root, 'provisioning.jwt'), '--identity', `${name}.example.net`, ...flags],
      ]),
    startInventory: () =>
      startProcess(process.execPath, [join(projectRoot(), 'examples/inventory/main.mjs')], {
        cwd: root,
        env: {
          INVENTORY_PORT: String(ports.inventory),
          SLIPWAY_PROVISIONER: address,
          SLIPWAY_TLS_CA: 'viewer/ca.pem',
          SLIPWAY_TLS_CERT: 'viewer/cert.pem',
          SLIPWAY_TLS_KEY: 'viewer/key.pem',
        },
      }),
    /** Waits until the inventory equals the fleet, and has these nodes and no others. */
    async expectNodes(expected: Record<string, object>) {
      const nodes = Object.entries(expected).map(([name, node]) => ({
        identity: `${name}.example.net`,
        ...node,
      }));
      const compare = async () => {
        const mirrored = await inventory();
        expect(mirrored).toMatchObject(nodes);
        expect(mirrored).toEqual(await fleet());
        return true;
      };
      await expect.poll(compare, patiently).toBe(true);
    },
  };
}

type Site = Awaited<ReturnType<typeof openSite>>;

function toEntry(record: RecordJson & Record<string, unknown>) {
  const { identity, state, reason, profile = '', address, version, labels } = record;
  const certificates = (record.certificates as { expiresAt: string }[]).map((each) => ({
    ...each,
    expiresAt: new Date(each.expiresAt).toISOString(),
  }));
  return {
    identity,
    state: state.replace('NODE_STATE_', ''),
    reason,
    profile,
    address,
    version,
    labels,
    certificates,
  };
}

/** Returns the inventory's expected entry for the real agent's certificate. */
function certificateOnDisk({ root }: Site) {
  const { serialNumber: serial, validTo } = new X509Certificate(
    readFileSync(join(root, 'node/tls/cert.pem')),
  );
  return { certificates: [{ serial, names: [real], expiresAt: new Date(validTo).toISOString() }] };
}

/** Emits events until retention has removed all the earlier ones. A watch would put them in the provisioner's cache. */
async function overflowLog({ site, address }: Site): Promise<void> {
  const files = { tlsCa: 'ca', tlsCert: 'operator', tlsKey: 'operator-key' };
  const paths = Object.entries(files).map(([option, name]) => [option, join(site, `certs/${name}.pem`)]);
  const client = connect({ provisioner: address, env: {}, ...Object.fromEntries(paths) });
  onTestFinished(() => client.close());
  const { position } = await client.snapshot();
  for (let count = 0; count < 1_100; count++)
    await client.allowRebind(real, { forMs: count % 2 ? 0 : 60_000 });
  const oldest = async () => (await client.status()).log?.first;
  await expect.poll(oldest, patiently).toBeGreaterThan(position.sequence + 1);
}

test('the example inventory equals the fleet across changes, its crash, a lost member, a gap and a restore', async () => {
  const site = await openSite();
  const { ports, receiver, ok, expectNodes } = site;
  const confirmed = { state: 'CONFIRMED', profile: 'web' };
  const retired = { state: 'SHUT_DOWN', reason: 'NODE_RETIRED' };
  const services = site.startServices();
  const second = site.startSecondMember();
  let service = site.startInventory();
  await expect.poll(service.output, patiently).toContain('loaded a snapshot of 0 nodes');

  const agent = site.startAgent('r1');
  const dialled = site.startMock('dialled', '--listen', `127.0.0.1:${ports.first}`);
  const early = site.startMock('early', '--call-home');
  await expectNodes({ dialled: confirmed, early: confirmed, real: { ...confirmed, labels: { rack: 'r1' } } });
  const posted = (type: string, subject: string) =>
    [...receiver.stored.values()].find((each) => each.type === type && each.subject === subject)?.data;
  await expect
    .poll(() => posted('slipway.node_confirmed', real))
    .toMatchObject({
      node: { profile: 'web', certificates: [{ serial: certificateOnDisk(site).certificates[0]?.serial }] },
    });

  const before = certificateOnDisk(site);
  await ok('update', real, '--force', '--yes');
  expect(certificateOnDisk(site)).not.toEqual(before);
  await expectNodes({ dialled: confirmed, early: confirmed, real: certificateOnDisk(site) });

  await Promise.all([agent.stop(), dialled.stop()]);
  const moved = { address: `127.0.0.1:${ports.moved}` };
  site.startAgent('r2');
  site.startMock('dialled', '--listen', moved.address);
  const relabelled = { labels: { rack: 'r2' }, ...certificateOnDisk(site) };
  await expectNodes({ dialled: moved, early: confirmed, real: relabelled });
  await expect
    .poll(() => posted('slipway.address_changed', 'dialled.example.net'))
    .toMatchObject({ addressChanged: { ...moved, previousAddress: `127.0.0.1:${ports.first}` } });
  await ok('backup', site.file, '--site', site.site);

  await service.stop('SIGKILL');
  await early.stop();
  await ok('identity', 'retire', 'early.example.net', '--yes');
  service = site.startInventory();
  await expectNodes({ dialled: moved, early: retired, real: relabelled });

  await second.stop('SIGKILL');
  await expect.poll(service.output, patiently).toMatch(/WRITE_FAILED.*following the events after \S+\n$/s);
  // Otherwise its next start would meet the same gap again.
  const [, sequence] = /after \S+:(\d+)\n$/.exec(service.output()) ?? [];
  await expect.poll(site.savedSequence).toBeGreaterThanOrEqual(Number(sequence));

  await service.stop('SIGKILL');
  await ok('identity', 'forget', 'early.example.net');
  await overflowLog(site);
  service = site.startInventory();
  await expectNodes({ dialled: moved, real: relabelled });
  await expect.poll(service.output).toContain('RETENTION');

  const late = site.startMock('late', '--call-home');
  await expectNodes({ dialled: moved, late: confirmed, real: relabelled });
  await Promise.all([late, ...services].map((each) => each.stop()));
  await site.restore();
  site.startServices();
  // The restore keeps the later end of the retirement, and loses the node that enrolled after the backup.
  await expectNodes({ dialled: moved, real: relabelled });
  await expect.poll(service.output).toContain('LOG_REPLACED');
});

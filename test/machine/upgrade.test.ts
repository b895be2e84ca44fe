// Sets up a site and nodes with the previous release and its tutorial, and upgrades them by docs/guides/operate.md.
// It tests HEAD, and needs the repository's history. The tests run in order.

import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { parseChecksums } from '../../cli/files/checksum-list.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { unpackNode } from '../support/pinned-node.ts';
import { previousRelease } from '../support/previous-release.ts';
import { cloneAt, releaseFolder } from '../support/release-folder.ts';
import { run } from '../support/user-shell.ts';
import { blocksOf, useMachines } from './machines.ts';

const guide = blocksOf(projectRoot(), 'docs/guides/operate.md');
const version = productVersion();
const profilesFile = '/profiles.yaml';
const apply = 'slipway apply --yes';
const releaseUrl = 'http://site.slipway.test:8000';

const previousCheckout = mkdtempSync(join(tmpdir(), 'slipway-previous-'));
const { site, release, machine, server, rent, serve, boot, ready, confirmed } = useMachines('upgrade');
const web = server('web-1');
const db = machine('db-1');

const ask = async (command: string) => JSON.parse(await site.run(`slipway ${command} --json`));
const recordOf = async (host: string) => (await ask(`fleet --match ${host}.slipway.test`)).records[0];
const page = () => site.run(`curl --noproxy '*' -sS --cacert site-root.pem https://web-1.slipway.test/`);
const deliveredFiles = () => web.run('sha256sum /etc/nginx/conf.d/* /etc/nginx/tls/* /etc/ssh/*-cert.pub');

/** Publishes the edited profiles without updating a node, and runs the guide's update. */
async function update(nodes: number): Promise<string> {
  await site.run(`${apply} --match none || test $? = 3`);
  await site.waitFor(`slipway plan | grep -q '${nodes} would change'`);
  return site.run(`${guide('slipway update').trim()} --yes`);
}

async function expectRenewal(): Promise<void> {
  const before = await web.run('cat /etc/nginx/tls/cert.pem');
  await web.run('rm /etc/nginx/tls/cert.pem; systemctl restart slipway-agent');
  await web.waitFor('test -s /etc/nginx/tls/cert.pem && ! slipway agent status | grep -q Activating');
  expect(await web.run('cat /etc/nginx/tls/cert.pem')).not.toBe(before);
  expect(await page()).toContain('is web-1');
}

beforeAll(async () => {
  await cloneAt(previousRelease.commit, previousCheckout);
  await run(previousCheckout, 'npm', 'pack', '--pack-destination', release);
  const node = await unpackNode(previousRelease.node, process.arch, previousCheckout);
  await run(
    previousCheckout,
    'npm',
    'run',
    'package',
    '--',
    '--node',
    node,
    '--compression',
    'gzip',
    '--out',
    release,
  );
  const tutorial = blocksOf(previousCheckout, 'docs/tutorial.md');

  await site.start();
  await site.runOnline(tutorial('npm install'));
  await site.run(tutorial('slipway init'));
  await ready();
  await site.writeFile(profilesFile, tutorial('profiles:'));
  await site.run(apply);
  await rent(web);
  await site.run(tutorial('slipway user-data --release'));
  await site.run(tutorial('slipway ca show'));
  await serve(tutorial('python3'));
  await site.run(tutorial('slipway user-data --uses'));
  await boot(db);
  for (const host of ['web-1', 'db-1']) await confirmed(host);
  cpSync(await releaseFolder(), release, { recursive: true });
}, 1_800_000);

afterAll(() => rmSync(previousCheckout, { recursive: true, force: true }));

test('the upgraded services keep the bindings and the events, and change no node', async () => {
  expect(await ask('version')).toMatchObject({ server: previousRelease.version });
  const bindings = await ask('identity list');
  const { logId, events } = await ask('events --earliest');
  const files = await deliveredFiles();
  await db.powerOff();

  await site.runOnline(guide('slipway backup'));
  await site.run(guide('slipway config check'));
  await ready();
  expect(await site.run(guide('slipway version'))).toContain('2 unchanged');

  expect(await ask('version')).toMatchObject({ client: version, server: version });
  expect(await site.run(`curl --noproxy '*' -s http://127.0.0.1:7411/metrics`)).toContain(
    `version="${version}"`,
  );
  expect(await ask('identity list')).toMatchObject(bindings);
  const log = await ask('events --earliest');
  expect(log.logId).toBe(logId);
  expect(log.events.slice(0, events.length)).toMatchObject(events);
  expect(await deliveredFiles()).toBe(files);
});

test('the previous agents are renewed and updated, including one that was off during the upgrade', async () => {
  await db.powerOn();
  await expectRenewal();
  await site.run(`sed -i 's/This is/Here is/; s/database/replica/' ${profilesFile}`);
  expect(await update(2)).toContain('2 updated');
  await expect.poll(page).toBe('Here is web-1.slipway.test.');
  expect(await db.run('cat /etc/slipway/node/role')).toBe('replica');
  for (const host of ['web-1', 'db-1']) expect((await recordOf(host)).version).toBe(previousRelease.version);
});

test('user data from before the upgrade still enrols a machine', async () => {
  const late = machine('db-2');
  await boot(late);
  await confirmed('db-2');
  expect(await late.run('cat /etc/slipway/node/role')).toBe('replica');
});

test('a managed node upgrades its agent from its profile, and keeps its files', async () => {
  expect(await web.run('ldconfig --print-cache')).not.toContain('libatomic');
  const files = await deliveredFiles();
  const checksums = parseChecksums(readFileSync(join(release, 'SHA256SUMS'), 'utf8'));
  const parts = blocksOf(projectRoot(), 'docs/guides/change-the-fleet.md')('parts:');
  const addition = parse(parts.replaceAll('https://files.slipway.test', releaseUrl)).parts.agent;
  for (const archive of [addition.agent_release.amd64, addition.agent_release.arm64])
    archive.sha256 = checksums.find(({ path }) => archive.url.endsWith(path))?.sha256;
  const profiles = parse(await site.run(`cat ${profilesFile}`));
  Object.assign(profiles.profiles[0], addition);
  await site.writeFile(profilesFile, stringify(profiles, { lineWidth: 0 }));

  const output = await site.run(apply);
  expect(output).toContain('1 node would change');
  expect(output).toContain('1 updated');
  expect((await recordOf('web-1')).version).toBe(version);
  expect(await deliveredFiles()).toBe(files);
  await expectRenewal();
});

test('a node upgrades its agent from the package, and keeps its key and its configuration', async () => {
  const status = async () => JSON.parse(await db.run('slipway agent status --json'));
  const { nodeKey, configurationDigest } = await status();
  const install = guide('apt-get install').replace('amd64', process.arch.replace('x64', 'amd64'));
  await db.run(`curl --noproxy '*' -fsSO ${releaseUrl}/${basename(install.trim())}`);
  await db.run(install);

  await expect.poll(async () => (await recordOf('db-1')).version, { interval: 1000 }).toBe(version);
  expect(await status()).toMatchObject({
    running: true,
    mode: 'configured',
    version,
    nodeKey,
    configurationDigest,
  });
  for (const host of ['web-1', 'db-1', 'db-2'])
    await site.waitFor(`slipway why ${host}.slipway.test | grep -q 'is well'`);
});

test('the site goes back to the previous release with its backup, and renews an upgraded agent', async () => {
  await site.runOnline(guide('systemctl stop').replace('OLD', previousRelease.version));
  await ready();
  expect(await ask('version')).toMatchObject({ server: previousRelease.version });
  await expectRenewal();
});

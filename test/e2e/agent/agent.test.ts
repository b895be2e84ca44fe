import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { release } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { snapshot } from '../../support/directory-snapshot.ts';
import { mayMount, SmallDisk } from '../../support/small-disk.ts';
import { Site, slipway } from './site.ts';

const named = { SLIPWAY_IDENTITY: 'n1' };
const statusOf = async (site: Site) => JSON.parse((await site.local('status', '--json')).stdout);

test('a site from slipway init confirms this machine, which can then be reset and reprovisioned', async () => {
  const site = await Site.start();
  const agent = site.agent();
  await site.confirmed();
  const status = await statusOf(site);
  expect(status).toMatchObject({ running: true, mode: 'configured', lastReport: { type: 'PROVISIONED' } });
  expect(readFileSync(join(site.directory, 'node/hello.txt'), 'utf8')).toContain(status.identity);
  expect(readdirSync(site.root)).toEqual(['site']);

  site.reply({
    files: [{ path: 'second', content: 'AP8=', encoding: 'base64' }],
    directories: [{ path: '.', mode: '0750' }],
  });
  expect((await site.local('reset')).code).toBe(0);
  await site.confirmed(2);
  const { inventory } = JSON.parse(readFileSync(join(site.root, 'input.json'), 'utf8'));
  expect(JSON.parse(inventory).facts.kernel.release).toBe(release());
  expect(readdirSync(join(site.directory, 'node')).sort()).toEqual(['second', 'server.jwt', 'server.seed']);
  expect(readFileSync(join(site.directory, 'node/second'))).toEqual(Buffer.of(0, 255));
  expect(statSync(join(site.directory, 'node')).mode & 0o777).toBe(0o750);

  expect((await site.operator('reprovision', status.identity)).code).toBe(0);
  await site.confirmed(3);
  const installed = snapshot(join(site.directory, 'node'));
  expect(await site.operator('restart', '--all', '--yes', '--wait', '1m')).toMatchObject({ code: 0 });
  expect(snapshot(join(site.directory, 'node'))).toEqual(installed);

  expect(await site.agent().exited).toBe(1);
  expect(await agent.stop()).toBe(0);
  expect(await statusOf(site)).toMatchObject({ running: false, mode: 'configured' });
  expect((await site.local('reset')).code).toBe(0);
  expect(await statusOf(site)).toMatchObject({ running: false, mode: 'provisioning' });
});

test('a failed activation is rolled back and explained, and a fixed helper gets the node confirmed', {
  tags: 'extended',
}, async () => {
  const site = await Site.start();
  const app = site.newDirectory('app');
  writeFileSync(join(app, 'app.conf'), 'old');
  const before = snapshot(app);
  site.reply({ files: [{ path: join(app, 'app.conf'), content: 'broken' }] });
  site.agent({
    ...named,
    SLIPWAY_ALLOWED_PATHS: app,
    SLIPWAY_HOOKS_ACTIVATE: `grep -q good '${app}/app.conf' || { printf 'syntax \\033[31merror'; exit 1; }`,
    SLIPWAY_HOOKS_ROLLBACK: 'echo still-down; false',
  });
  await site.provisioner.logged(/activation failed/i);
  expect(snapshot(app)).toEqual(before);
  const why = (await site.operator('why', 'n1')).stdout;
  expect(why).toMatch(/syntax .*31merror/);
  expect(why).toContain('still-down');
  expect((await site.operator('why', 'n1', '--verbose')).stdout).toMatch(/ROLLBACK_FAILED.*still-down/s);
  expect(why + (await site.local('status')).stdout).not.toContain('\u001b');

  site.reply({ files: [{ path: join(app, 'app.conf'), content: 'good' }] });
  await site.confirmed();
  expect(readFileSync(join(app, 'app.conf'), 'utf8')).toBe('good');
});

test('the operator sees why the agent refused a path', { tags: 'extended' }, async () => {
  const site = await Site.start();
  const outside = join(site.root, 'outside');
  site.reply({ files: [{ path: outside, content: '' }] });
  site.agent(named);
  await site.provisioner.logged(/run finished: FAILED/);
  expect((await site.operator('why', 'n1')).stdout).toMatch(/outside config_dir and\s+allowed_paths/);
  expect(existsSync(outside)).toBe(false);
});

test.runIf(mayMount)(
  'the operator sees that the disk is full, and the node recovers',
  { tags: 'extended' },
  async () => {
    const site = await Site.start();
    const disk = SmallDisk.mount(join(site.root, 'disk'), '256k');
    await site.operator('pause');
    const agent = site.agent({ ...named, SLIPWAY_STATE_DIR: join(disk.folder, 'state') });
    await agent.logged(/reported to discovery/);
    disk.fill();
    await site.operator('resume');
    await site.provisioner.logged(/run finished: FAILED/);
    expect((await site.operator('why', 'n1')).stdout).toMatch(/no space\s+left/);
    expect(existsSync(join(site.directory, 'node'))).toBe(false);
    disk.empty();
    await site.confirmed();
  },
);

test('the upgrade hook fails visibly, then succeeds, and the agent exits for its supervisor', async () => {
  const site = await Site.start({
    SLIPWAY_FEATURES_UPGRADES: 'true',
    SLIPWAY_UPGRADES_REPOSITORY: 'https://r.example',
  });
  site.reply({ upgrade: '9.0.0', files: [{ path: 'a', content: '' }] });
  const marker = join(site.root, 'tried');
  const settings = {
    ...named,
    SLIPWAY_EXIT_AFTER_UPGRADE: 'true',
    SLIPWAY_HOOKS_UPGRADE: `[ -e '${marker}' ] || { touch '${marker}'; echo "no package $SLIPWAY_UPGRADE_VERSION"; exit 1; }`,
  };
  const agent = site.agent(settings);
  await site.provisioner.logged(/UPGRADE_RPC_FAILED.*no package 9.0.0/);
  await site.operator('release', 'n1');
  expect(await agent.exited).toBe(75);
  site.agent(settings);
  await site.confirmed();
  expect(await statusOf(site)).toMatchObject({ version: '9.0.0' });
});

test('the agent skips a discovery service that is down, and exits with 0 after Shutdown', async () => {
  const site = await Site.start();
  site.reply({ shutdown: true, msg: 'not wanted' });
  const { down } = await freePorts(['down']);
  expect(await site.agent({ SLIPWAY_DISCOVERY: `127.0.0.1:${down},${site.nodes}` }).exited).toBe(0);
  await site.provisioner.logged(/run finished: SHUT_DOWN/);
});

test('the agent does not start without a token', async () => {
  const env = {
    SLIPWAY_DISCOVERY: '127.0.0.1:1',
    SLIPWAY_JWT_FILE: '/nonexistent.jwt',
    SLIPWAY_CONFIG: '/dev/null',
  };
  for (const args of [['agent'], ['config', 'check', 'agent']]) {
    expect(await slipway(args, env)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('/nonexistent.jwt'),
    });
  }
});

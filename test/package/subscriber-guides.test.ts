// Runs the commands for Python and grpcurl as the manual has them, against a site with a mock node. Only the address differs.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { siteToBackUp } from '../support/backup-suite.ts';
import { startProcess, startService, startSlipway } from '../support/e2e/site-processes.ts';

const hasGrpcurl = spawnSync('grpcurl', ['-version']).status === 0;

async function openSite() {
  const { root, site, ok, address } = await siteToBackUp();
  const profile = { name: 'web', match: { identity: '*' }, certificate: { directory: 'tls' } };
  writeFileSync(join(site, 'profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  for (const path of ['proto', 'examples/subscribers/subscriber.py'])
    cpSync(join(projectRoot(), path), join(root, path), { recursive: true });
  mkdirSync(join(root, 'bin'));
  const command = `#!/bin/sh\nexec '${process.execPath}' '${builtFile('cli/main.js')}' "$@"\n`;
  writeFileSync(join(root, 'bin/slipway'), command, { mode: 0o755 });

  const cwd = join(root, 'examples/subscribers');
  const env = { PATH: `${root}/bin:${process.env.PATH}`, XDG_CONFIG_HOME: join(root, 'config') };
  const shell = (...blocks: string[]) =>
    startProcess('sh', ['-ec', blocks.join('').replaceAll('HOST:7420', address)], { cwd, env });
  const discovery = parse(readFileSync(join(site, 'discovery.yaml'), 'utf8')).listen_nodes;
  const startNode = () =>
    startSlipway([
      ...['mock-node', '--identity', 'n1.example.net', '--node-key', '--call-home', '--discovery', discovery],
      ...['--jwt-file', join(site, 'provisioning.jwt')],
    ]);
  startService('discovery', site);
  const provisioner = startService('provisioner', site);
  const operate = (...argv: string[]) => ok(...argv, '--provisioner', address);
  await expect.poll(() => operate('fleet')).toBeDefined();
  return { site, cwd, shell, provisioner, startNode, operate };
}

function shellBlocks(page: string): string[] {
  const text = readFileSync(join(projectRoot(), page), 'utf8');
  return [...text.matchAll(/^```sh\n(.*?)^```/gms)].map(([, code = '']) => code);
}

test('the Python subscriber follows the fleet, recovers from gaps, and ends when it is revoked', async () => {
  const { site, cwd, shell, provisioner, startNode, operate } = await openSite();
  const [grant = '', install = '', run = ''] = shellBlocks('examples/subscribers/README.md');
  const first = shell(grant, install, run);
  await expect.poll(first.output, { timeout: 400_000 }).toContain('snapshot of 0 nodes');
  startNode();
  await expect
    .poll(first.output)
    .toMatch(/NODE_CONFIRMED n1.example.net\n {2}node n1.example.net CONFIRMED web 127/);
  await first.stop();

  const positionFile = join(cwd, 'position.json');
  const position = JSON.parse(readFileSync(positionFile, 'utf8'));
  const resume = (change: object) => {
    writeFileSync(positionFile, JSON.stringify({ ...position, ...change }));
    return shell('. .venv/bin/activate\n', run);
  };
  const snapshot = 'snapshot of 1 nodes\n  node n1.example.net CONFIRMED web';
  const replaced = resume({ log_id: 'c0ffee00-8f43-4d2c-9a76-5f6f3c1d2e01' });
  await expect.poll(replaced.output).toContain(`GAP_REASON_LOG_REPLACED\n${snapshot}`);
  await replaced.stop();
  const ahead = resume({ sequence: 1_000_000 });
  await expect.poll(ahead.output).toContain(snapshot);
  await ahead.stop();

  await operate('pause');
  const last = resume({});
  await expect.poll(last.output).toContain('EVENT_TYPE_PAUSED');
  expect(await shell(grant).exitCode).toBe(0);
  await provisioner.stop();
  startService('provisioner', site);
  await expect.poll(() => operate('resume')).toBeDefined();
  await expect.poll(last.output).toContain('EVENT_TYPE_RESUMED');
  expect(last.output()).not.toContain('snapshot');

  await operate('operator', 'revoke', 'cmdb', '--site', site);
  expect(await last.exitCode).toBe(1);
  expect(last.output()).toMatch(/UNAUTHENTICATED: .*revoked/);
});

test.skipIf(!hasGrpcurl)("the guide's grpcurl commands list the nodes and print confirmations", async () => {
  const { shell, startNode } = await openSite();
  const blocks = shellBlocks('docs/guides/integrate.md');
  const [grant = ''] = blocks;
  const [list = '', watch = ''] = blocks.filter((block) => block.includes('grpcurl'));
  const watcher = shell(grant, list, watch);
  await expect.poll(watcher.output).toMatch(/NodeSummary is a message.*"position".*"bookmark"/s);
  startNode();
  await expect
    .poll(watcher.output)
    .toMatch(/"EVENT_TYPE_NODE_CONFIRMED".*"profile": "web".*"serial": "\w{32}"/s);
});

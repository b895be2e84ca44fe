// Moves a managed node between the real packages of the previous release and of this checkout. It needs the git history.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildPackages } from '../../packaging/agent/archives.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { ManagedNode } from '../e2e/agent/managed-node.ts';
import { afterTrial } from '../support/e2e/packaged-agent.ts';
import { unpackNode } from '../support/pinned-node.ts';
import { previousRelease } from '../support/previous-release.ts';
import { cloneAt } from '../support/release-folder.ts';
import { run } from '../support/user-shell.ts';

const version = productVersion();
const work = mkdtempSync(join(tmpdir(), 'slipway-upgrade-'));
let previousArchive = '';
let currentArchive = '';

beforeAll(async () => {
  const checkout = join(work, 'previous');
  await cloneAt(previousRelease.commit, checkout);
  await run(checkout, 'npm', 'ci', '--ignore-scripts', '--no-audit', '--prefer-offline');
  const flags = [
    '--node',
    await unpackNode(previousRelease.node, process.arch, work),
    '--compression',
    'gzip',
    '--out',
    work,
  ];
  const printed = await run(checkout, 'npm', 'run', '--silent', 'package', '--', ...flags);
  [previousArchive = ''] = printed.split('\n');
  const runtime = inspectRuntime(process.execPath, 'LICENSE');
  [currentArchive = ''] = await buildPackages({ runtime, version, outputDirectory: work, formats: ['tar'] });
});

afterAll(() => rmSync(work, { recursive: true, force: true }));

/** Like a package manager, it leaves no file of the package that it replaces. */
function replacePackage({ prefix }: ManagedNode, archive: string): void {
  rmSync(prefix, { recursive: true });
  mkdirSync(prefix);
  execFileSync('tar', ['-xzf', archive, '-C', prefix]);
}

async function confirmedNode(archive: string): Promise<ManagedNode> {
  const node = await ManagedNode.create();
  replacePackage(node, archive);
  await node.edit({});
  node.start();
  await node.site.confirmed();
  return node;
}

async function upgrade(node: ManagedNode, release: object): Promise<{ code: unknown; text: string }> {
  await node.edit({ agent_release: release });
  return await node.update();
}

test('the previous release falls back from broken versions, upgrades itself, and goes back', async () => {
  const node = await confirmedNode(previousArchive);
  const previous = { version: previousRelease.version, mode: 'configured', running: true };
  for (const [prologue, message] of [
    [`throw new Error('bad build');`, 'exited with code 1'],
    [afterTrial('process.exit(1);'), 'failed 5 starts in a row'],
  ] as const) {
    const result = await upgrade(node, await node.release(version, prologue));
    expect(result).toMatchObject({ code: 1, text: expect.stringContaining(message) });
    expect(node.status()).toMatchObject(previous);
  }

  expect(await upgrade(node, await node.serve(version, readFileSync(currentArchive)))).toMatchObject({
    code: 0,
  });
  expect(node.status()).toMatchObject({ ...previous, version });

  const earlier = await node.serve(previousRelease.version, readFileSync(previousArchive));
  expect(await upgrade(node, earlier)).toMatchObject({ code: 0 });
  expect(node.status()).toMatchObject(previous);
});

test.for([
  ['the previous release', 'this one'],
  ['this release', 'the previous one'],
])('an agent of %s unpacks an upgrade after %s has replaced its files', async ([running]) => {
  const isPrevious = running === 'the previous release';
  const node = await confirmedNode(isPrevious ? previousArchive : currentArchive);
  replacePackage(node, isPrevious ? currentArchive : previousArchive);
  expect(await upgrade(node, await node.release('99.0.0'))).toMatchObject({ code: 0 });
  expect(node.status()).toMatchObject({ version: '99.0.0', mode: 'configured', running: true });
});

test('an agent reports its own version until it restarts from a downgraded package', async () => {
  const node = await confirmedNode(currentArchive);
  replacePackage(node, previousArchive);
  expect(node.status()).toMatchObject({ version, running: true });
  await node.stop();
  node.start();
  await expect
    .poll(() => node.status())
    .toMatchObject({ version: previousRelease.version, mode: 'configured', running: true });
  await node.edit({ files: [{ path: 'role', content: 'changed' }] });
  expect(await node.update()).toMatchObject({ code: 0 });
  expect(readFileSync(join(node.site.directory, 'node/role'), 'utf8')).toBe('changed');
});

test.for([undefined, '/opt/a:/opt/b'])(
  'hooks get the LD_LIBRARY_PATH %s of the unit, also after an upgrade',
  async (original) => {
    const node = await ManagedNode.create();
    replacePackage(node, currentArchive);
    const hook = `echo "\${LD_LIBRARY_PATH-undefined}" >>'${node.at('seen')}'`;
    await node.edit({});
    node.start({ SLIPWAY_HOOKS_ACTIVATE: hook, LD_LIBRARY_PATH: original });
    await node.site.confirmed();
    const release = await node.release('99.0.0');
    expect(await upgrade(node, release)).toMatchObject({ code: 0 });
    await node.edit({ agent_release: release, files: [{ path: 'role', content: 'changed' }] });
    expect(await node.update()).toMatchObject({ code: 0 });

    const seen = readFileSync(node.at('seen'), 'utf8').trim().split('\n');
    expect(seen.length).toBeGreaterThan(1);
    for (const line of seen) expect(line).toBe(String(original));
  },
);

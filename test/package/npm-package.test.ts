// Installs the npm packages outside the checkout, as users do. It tests HEAD, so commit your changes first.

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { cloneAt, releaseTarball } from '../support/release-folder.ts';
import { run } from '../support/user-shell.ts';
import { lacks } from './agent-build.ts';
import { expectEveryEvent, expectLightImport } from './client-consumer.ts';
import { expectProvisionedAgent } from './real-agent.ts';

const workspace = mkdtempSync(join(tmpdir(), 'slipway-package-'));
const clone = join(workspace, 'clone');
const untrackedFiles = ['provisioner.yaml', 'site.seed', 'docs/node.jwt', 'examples/helpers/secrets.yaml'];

beforeAll(() => cloneAt('HEAD', clone));

afterAll(() => rmSync(workspace, { recursive: true, force: true }));

async function pack(...flags: string[]): Promise<{ tarball: string; files: string[] }> {
  const [packed] = JSON.parse(
    await run(clone, 'npm', 'pack', '--json', '--pack-destination', workspace, ...flags),
  );
  return {
    tarball: join(workspace, packed.filename),
    files: packed.files.map(({ path }: { path: string }) => path),
  };
}

async function tarball(): Promise<string> {
  return lacks('dpkg-deb', 'rpmbuild') ? (await pack()).tarball : releaseTarball();
}

async function clientTarball(): Promise<string> {
  if (!lacks('dpkg-deb', 'rpmbuild')) return releaseTarball('slipway-client');
  return (
    await run(projectRoot(), 'npm', 'run', '--silent', 'package:client', '--', '--out', workspace)
  ).trim();
}

/** Returns the file to which Node.js resolves an import path in the project, or the code of its error. */
async function resolveIn(project: string, path: string): Promise<string> {
  const script = 'try { require.resolve(process.argv[1]) } catch (error) { error.code }';
  return (await run(project, process.execPath, '--print', script, path)).trim();
}

let packedFiles: string[];

test('npm pack includes no tests, untracked files or native code', { tags: 'extended' }, async () => {
  for (const name of untrackedFiles) writeFileSync(join(clone, name), 'secret');
  // The clone has no node_modules yet.
  packedFiles = (await pack()).files;
  expect(packedFiles).toContain('dist/cli/main.js');
  expect(packedFiles).toContain('dist/cli/ui/assets/index.html');
  expect(packedFiles.filter((path) => /^(dist\/)?test\/|\.test\.|\.node$/.test(path))).toEqual([]);
  expect(packedFiles.filter((path) => untrackedFiles.includes(path))).toEqual([]);
});

test('npm pack gives the same files when the dependencies are already installed', {
  tags: 'extended',
}, async () => {
  expect((await pack('--dry-run')).files).toEqual(packedFiles);
});

test('npm ci --omit=dev succeeds in a checkout and keeps the build', { tags: 'extended' }, async () => {
  await run(clone, 'npm', 'ci', '--omit=dev');
  expect(existsSync(join(clone, 'node_modules/typescript'))).toBe(false);
  expect(await run(clone, process.execPath, 'dist/cli/main.js', '--version')).toMatch(/^\d+\.\d+\.\d+/);
});

for (const { source, spec, tags } of [
  { source: 'the tarball', spec: tarball, tags: [] },
  { source: 'a git URL', spec: async () => `git+${pathToFileURL(clone)}`, tags: ['extended'] },
])
  describe(`installing from ${source}`, { tags }, () => {
    let project: string;

    beforeAll(async () => {
      project = mkdtempSync(join(workspace, 'project-'));
      writeFileSync(join(project, 'package.json'), '{}');
      await run(project, 'npm', 'install', await spec());
    });

    test('gives a project the command and the generated code', async () => {
      const demo = await run(project, join(project, 'node_modules/.bin/slipway'), 'demo');
      expect(demo).toContain('25 of 25 nodes confirmed');
      expect(demo).toContain('slipway demo --profiles node_modules/slipway/examples/site');
      expect(demo).toContain('read node_modules/slipway/docs/tutorial.md');
      const imports = `
      import('slipway/dist/shared/gen/slipway/provisioner/v1/events.js').then((events) => console.log(Object.keys(events)));`;
      expect(await run(project, process.execPath, '--eval', imports)).toContain(
        'ProvisioningEventServiceClient',
      );
    });

    test.each([
      'slipway',
      'slipway/dist/client/index.js',
      'slipway/dist/shared/gen/slipway/provisioner/v1/events',
      'slipway/dist/shared/gen/slipway/provisioner/v1/events.js',
      'slipway/dist/shared/gen/slipway/provisioner/v1/events.d.ts',
      'slipway/proto/slipway/node/v1/node.proto',
      'slipway/proto/descriptors.binpb',
      'slipway/dist/cli/main.js',
      'slipway/dist/services/agent/main.js',
      'slipway/dist/services/discovery/main.js',
      'slipway/dist/services/mock-node/main.js',
      'slipway/dist/services/provisioner/main.js',
      'slipway/package.json',
    ])('exports %s', async (path) => {
      expect(await resolveIn(project, path)).toContain(join(project, 'node_modules/slipway/'));
    });

    test.each([
      'slipway/dist/cli/files/project-root.js',
      'slipway/dist/cli/ui/assets/index.html',
      'slipway/dist/services/provisioner/content/helper/spawner/main.js',
      'slipway/docs/README.md',
    ])('does not export %s', async (path) => {
      expect(await resolveIn(project, path)).toBe('ERR_PACKAGE_PATH_NOT_EXPORTED');
    });

    test('provisions a real agent', () => expectProvisionedAgent(join(project, 'node_modules/.bin/slipway')));

    test('exports a client that loads no native module and no service code', () =>
      expectLightImport(project, run, 'slipway'));

    if (source === 'the tarball')
      test('lets a strict TypeScript program receive every event across kills', { tags: 'extended' }, () =>
        expectEveryEvent(project, run, { packageName: 'slipway', nodes: 200 }),
      );

    test('gives a global command with --global', { tags: 'extended' }, async () => {
      const prefix = mkdtempSync(join(workspace, 'prefix-'));
      await run(workspace, 'npm', 'install', '--global', '--prefix', prefix, await spec());
      expect(await run(workspace, join(prefix, 'bin/slipway'), 'demo')).toContain('25 of 25 nodes confirmed');
    });
  });

describe('installing only the client', () => {
  let project: string;

  beforeAll(async () => {
    project = mkdtempSync(join(workspace, 'project-'));
    writeFileSync(join(project, 'package.json'), '{}');
    await run(project, 'npm', 'install', await clientTarball());
  });

  test('brings no native code and no library of the services', async () => {
    const files = readdirSync(join(project, 'node_modules'), { recursive: true, encoding: 'utf8' });
    expect(files.filter((path) => /\.node$|^(slipway|lmdb|pg|pino|zod)$/.test(path))).toEqual([]);
    await expectLightImport(project, run, 'slipway-client');
  });

  test('gives a project the contracts', async () => {
    const path = await resolveIn(project, 'slipway-client/proto/slipway/provisioner/v1/events.proto');
    expect(readFileSync(path, 'utf8')).toContain('service ProvisioningEventService');
  });

  test('exports its package.json, but not the modules of the client', async () => {
    expect(await resolveIn(project, 'slipway-client/package.json')).toContain(project);
    expect(await resolveIn(project, 'slipway-client/dist/client/transport.js')).toBe(
      'ERR_PACKAGE_PATH_NOT_EXPORTED',
    );
  });

  test('lets a strict TypeScript program receive every event across kills', () =>
    expectEveryEvent(project, run, { packageName: 'slipway-client', nodes: 10 }));
});

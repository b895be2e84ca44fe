// Tests `npm run release`. It tests HEAD, so commit your changes first. test/machine installs the result.

import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { sha256 } from '../../packaging/agent/checksums.ts';
import { pinnedLibatomic } from '../../packaging/agent/libatomic.ts';
import { pinnedNode } from '../../packaging/agent/pinned-node.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { cloneAt, releaseFolder, unpackReleaseBuild, untrackedPage } from '../support/release-folder.ts';
import { pathOf } from '../support/user-data-machine.ts';
import { run } from '../support/user-shell.ts';
import { lacks, verifiedFiles } from './agent-build.ts';

const version = productVersion();
const lacksTools = lacks('dpkg-deb', 'rpmbuild');

describe.skipIf(lacksTools)('the release folder (needs rpmbuild)', () => {
  let folder: string;
  beforeAll(async () => {
    folder = await releaseFolder();
  });

  test('has every package, and a checksum for each', () => {
    const expected = [
      `slipway-${version}.cdx.json`,
      `slipway-${version}.tgz`,
      `slipway-agent-${version}-1.aarch64.rpm`,
      `slipway-agent-${version}-1.x86_64.rpm`,
      `slipway-agent-${version}-linux-amd64.tar.gz`,
      `slipway-agent-${version}-linux-arm64.tar.gz`,
      `slipway-agent_${version}_amd64.deb`,
      `slipway-agent_${version}_arm64.deb`,
      `slipway-chart-${version}.tgz`,
      `slipway-client-${version}.tgz`,
    ];
    expect(verifiedFiles(folder).toSorted()).toEqual(expected);
    expect(readdirSync(folder).toSorted()).toEqual(['SHA256SUMS', ...expected]);
  });

  test('has the build and the manual in its npm package, and no untracked file', async () => {
    const files = (await run(folder, 'tar', '-tzf', `slipway-${version}.tgz`)).split('\n');
    expect(files).toEqual(expect.arrayContaining(['package/dist/cli/main.js', 'package/docs/tutorial.md']));
    expect(files).toContain('package/docs/reference/mock-node.md');
    expect(files).not.toContain(`package/${untrackedPage}`);
    expect(files.filter((path) => /^package\/(dist\/)?test\/|\.test\.|\.node$/.test(path))).toEqual([]);
  });

  test('has a client package with the contracts, the pinned dependencies and no scripts', async () => {
    const archive = `slipway-client-${version}.tgz`;
    const files = (await run(folder, 'tar', '-tzf', archive)).trim().split('\n');
    const protos = (await run(projectRoot(), 'git', 'ls-files', 'proto/*.proto')).trim().split('\n');
    const others = [
      'LICENSE',
      'README.md',
      'package.json',
      'commonjs/package.json',
      'proto/descriptors.binpb',
    ];
    const compiled = /^package\/(commonjs\/)?dist\/(client|shared)\/.*\.(js|d\.ts)$/;
    expect(files.filter((path) => !compiled.test(path)).toSorted()).toEqual(
      [...others, ...protos].map((path) => `package/${path}`).toSorted(),
    );

    const manifest = JSON.parse(await run(folder, 'tar', '-xzOf', archive, 'package/package.json'));
    expect(manifest).toMatchObject({ name: 'slipway-client', version });
    expect(manifest).not.toHaveProperty('scripts');
    expect(Object.keys(manifest.dependencies)).toEqual(['@bufbuild/protobuf', '@grpc/grpc-js', 'ipaddr.js']);
    // The bill of materials lists the project's dependencies, and therefore these.
    const project = JSON.parse(readFileSync(join(projectRoot(), 'package.json'), 'utf8'));
    expect(project.dependencies).toMatchObject(manifest.dependencies);
  });

  test.each(['amd64', 'arm64'] as const)(
    'has an agent for %s that carries libatomic, and does not depend on it',
    async (architecture) => {
      const tree = testFolder();
      const deb = `slipway-agent_${version}_${architecture}.deb`;
      await run(folder, 'dpkg-deb', '--raw-extract', deb, join(tree, 'deb'));
      const read = (path: string) => readFileSync(join(tree, 'deb', path));
      expect(sha256(read('usr/lib/slipway-agent/libatomic.so.1'))).toBe(pinnedLibatomic.sha256[architecture]);
      expect(String(read('usr/share/doc/slipway-agent/LICENSE.libatomic'))).toContain(
        'GCC RUNTIME LIBRARY EXCEPTION',
      );
      expect(String(read('DEBIAN/control'))).not.toContain('atomic');
      const rpm = `slipway-agent-${version}-1.${architecture === 'amd64' ? 'x86_64' : 'aarch64'}.rpm`;
      expect(await run(folder, 'rpm', '--query', '--package', '--requires', rpm)).not.toContain('atomic');
    },
  );

  test('has a complete build, which a clone reuses without a compiler', async () => {
    const clone = testFolder();
    await cloneAt('HEAD', clone);
    await unpackReleaseBuild(clone);
    await expect(run(clone, 'npm', 'run', '--silent', 'build:if-stale')).resolves.toBe('');
  });

  test.skipIf(lacks('helm'))('has a chart that renders as its source does (needs helm)', async () => {
    const render = (chart: string) => run(folder, 'helm', 'template', 'slipway', chart);
    const manifests = await render(`slipway-chart-${version}.tgz`);
    expect(manifests).toContain(`slipway-provisioner:${version}`);
    expect(manifests).toBe(await render(join(projectRoot(), 'deploy/helm')));
  });

  test('lists every package that ships and Node.js in its bill of materials, and no tool', async () => {
    const sbom = JSON.parse(readFileSync(join(folder, `slipway-${version}.cdx.json`), 'utf8'));
    expect(sbom).toMatchObject({
      bomFormat: 'CycloneDX',
      metadata: { component: { name: 'slipway', version } },
    });

    const lock = JSON.parse(readFileSync(join(projectRoot(), 'package-lock.json'), 'utf8'));
    const shipped = Object.entries<{ dev?: true; version: string }>(lock.packages)
      .map(([path, entry]) => ({ ...entry, name: path.split('node_modules/').at(-1) ?? '' }))
      .filter(({ name, dev }) => name !== '' && (!dev || ['preact', 'uplot'].includes(name)));
    const label = (each: { name: string; version: string }) => `${each.name} ${each.version}`;
    const listed = sbom.components.map(label);
    expect(new Set(listed)).toEqual(
      new Set([...shipped.map(label), `node ${pinnedNode.version}`, `libatomic ${pinnedLibatomic.version}`]),
    );

    for (const [archive, path] of [
      [`slipway-agent-${version}-linux-amd64.tar.gz`, 'share/doc/slipway-agent/LICENSE.third-party'],
      [`slipway-${version}.tgz`, 'package/dist/LICENSE.third-party'],
    ] as const) {
      const notices = await run(folder, 'tar', '-xzOf', archive, path);
      const bundled = notices.match(/(?<=^===== )\S+ \S+/gm) ?? expect.fail(`${archive} lists no package`);
      expect(listed).toEqual(expect.arrayContaining(bundled));
    }

    const defined = [sbom.metadata.component, ...sbom.components].map((each) => each['bom-ref']);
    const used = sbom.dependencies.flatMap(Object.values).flat();
    expect(new Set(used)).toEqual(new Set(defined));
  });
});

describe.skipIf(lacksTools)('a release is refused (needs rpmbuild)', () => {
  let clone: string;
  beforeEach(async () => {
    clone = testFolder();
    await cloneAt('HEAD', clone);
  });

  const release = (cwd: string, ...args: string[]) => run(cwd, 'npm', 'run', 'release', '--', ...args);
  const releaseWith = (...variables: string[]) =>
    run(clone, 'env', ...variables, 'packaging/release/build.sh');
  const failure = (text: string, code = 1) => ({ code, stderr: expect.stringContaining(text) });

  test('if a change is not committed', async () => {
    appendFileSync(join(clone, 'README.md'), 'edited');
    await expect(release(clone)).rejects.toMatchObject(failure('M README.md'));
  });

  test('outside a git checkout', async () => {
    rmSync(join(clone, '.git'), { recursive: true });
    await expect(release(clone)).rejects.toMatchObject(failure('not a git checkout'));
  });

  test("if the output directory, which is relative to the user's, has files", async () => {
    const out = join(clone, 'docs/our files');
    mkdirSync(out);
    writeFileSync(join(out, '.old'), '');
    await expect(release(join(clone, 'docs'), '--out', 'our files')).rejects.toMatchObject(
      failure(`${out} is not empty`),
    );
    expect(readdirSync(out)).toEqual(['.old']);
  });

  test('with an unknown or incomplete option', async () => {
    for (const args of [['--output', 'x'], ['--out'], ['--out', ''], ['--out='], ['--compression', 'zstd']])
      await expect(release(clone, ...args)).rejects.toMatchObject(failure('usage:', 2));
  });

  test('if a tool is missing', async () => {
    const bin = testFolder();
    for (const name of ['bash', 'dirname', 'git', 'curl', 'tar', 'dpkg-deb'])
      symlinkSync(pathOf(name), join(bin, name));
    await expect(releaseWith(`PATH=${bin}`)).rejects.toMatchObject(failure('rpmbuild is not installed'));
  });

  test('if a later step fails, and leaves no partial release', { tags: 'extended' }, async () => {
    const failed = releaseWith(`XDG_CACHE_HOME=${testFolder()}`, 'NODEJS_ORG_MIRROR=file:///nonexistent');
    await expect(failed).rejects.toMatchObject(failure('cannot get file:///nonexistent'));
    expect(readdirSync(join(clone, 'release'))).toEqual([]);
  });
});

// Builds the agent's .tar.gz, .deb and .rpm. All contain the same tree, which works under any prefix.

import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import { projectRoot } from '../../cli/files/project-root.ts';
import type { PackageFormat } from '../../shared/agent/package-name.ts';
import { bundleAgent } from './bundle.ts';
import { readLibatomic } from './libatomic.ts';
import { libatomic, PackagingError, type Runtime } from './runtime.ts';

/** Only for the .deb and the .rpm. The .tar.gz is always gzip, because agents and user data unpack it. */
export const compressions = ['xz', 'gzip'] as const;

export type Compression = (typeof compressions)[number];

export interface PackageOptions {
  readonly runtime: Runtime;
  readonly version: string;
  readonly outputDirectory: string;
  /** Default: tar and deb. */
  readonly formats?: readonly PackageFormat[];
  /** Default: xz. gzip is about ten times faster, and makes a package half as large again. */
  readonly compression?: Compression;
}

/** At this level, xz needs 9 MiB to decompress. Level 9 needs 65 MiB, which a small machine may lack. */
const compressionLevel = 6;

/** Each takes the directory that contains the staged `usr`, and returns the package's path. */
const builders = { tar: buildTarball, deb: buildDeb, rpm: buildRpm };

/**
 * Builds a package in each format.
 *
 * @returns their paths, in the order of the formats
 * @throws PackagingError if tar, dpkg-deb or rpmbuild is missing or fails, or libatomic cannot be downloaded
 */
export async function buildPackages(options: PackageOptions): Promise<readonly string[]> {
  mkdirSync(options.outputDirectory, { recursive: true });
  using staging = mkdtempDisposableSync(join(tmpdir(), 'slipway-agent-'));
  // A web server or another build must not read a partly written package.
  using partial = mkdtempDisposableSync(resolve(options.outputDirectory, '.partial-'));
  await stageTree(join(staging.path, 'usr'), options);
  return (options.formats ?? ['tar', 'deb']).map((format) => {
    const built = builders[format](staging.path, { ...options, outputDirectory: partial.path });
    const output = resolve(options.outputDirectory, basename(built));
    renameSync(built, output);
    return output;
  });
}

async function stageTree(prefix: string, { runtime, version }: PackageOptions): Promise<void> {
  const root = projectRoot();
  const executables = {
    'bin/slipway-agent': join(root, 'packaging/agent/bin/slipway-agent'),
    'sbin/slipway': join(root, 'packaging/agent/bin/slipway'),
    'lib/slipway-agent/node': runtime.binary,
  };
  const units = readdirSync(join(root, 'deploy/systemd')).filter((name) =>
    /^slipway-agent.*\.service$/.test(name),
  );
  const others = {
    ...Object.fromEntries(
      units.map((name) => [`lib/systemd/system/${name}`, join(root, 'deploy/systemd', name)]),
    ),
    'share/doc/slipway-agent/LICENSE': join(root, 'LICENSE'),
    'share/doc/slipway-agent/copyright': join(root, 'packaging/agent/copyright'),
    'share/doc/slipway-agent/LICENSE.node': runtime.licenseFile,
  };
  for (const [path, source] of Object.entries({ ...executables, ...others })) {
    mkdirSync(dirname(join(prefix, path)), { recursive: true });
    copyFileSync(source, join(prefix, path));
  }
  if (runtime.needsLibatomic) {
    writeFileSync(
      join(prefix, 'lib/slipway-agent', libatomic),
      readLibatomic(runtime.architecture, process.env),
    );
    cpSync(
      join(root, 'packaging/agent/LICENSE.libatomic'),
      join(prefix, 'share/doc/slipway-agent/LICENSE.libatomic'),
    );
  }
  const notices = await bundleAgent(join(prefix, 'lib/slipway-agent'), version);
  writeFileSync(join(prefix, 'share/doc/slipway-agent/LICENSE.third-party'), notices);
  writeFileSync(
    join(prefix, 'share/doc/slipway-agent/changelog.gz'),
    gzipSync(changelog(version), { level: 9 }),
  );

  // The modes must not depend on the builder's umask.
  for (const path of ['.', ...listTree(prefix)]) {
    const isExecutable = path in executables || statSync(join(prefix, path)).isDirectory();
    chmodSync(join(prefix, path), isExecutable ? 0o755 : 0o644);
  }
}

function buildTarball(staging: string, { runtime, version, outputDirectory }: PackageOptions): string {
  const prefix = join(staging, 'usr');
  const output = resolve(outputDirectory, `slipway-agent-${version}-linux-${runtime.architecture}.tar.gz`);
  // Without directory entries, extraction leaves the modes and symlinks of existing directories unchanged.
  const files = listTree(prefix).filter((path) => statSync(join(prefix, path)).isFile());
  run('tar', ['-czf', output, '--owner=0', '--group=0', '--numeric-owner', '-C', prefix, ...files]);
  return output;
}

function buildDeb(staging: string, options: PackageOptions): string {
  const { runtime, version, outputDirectory, compression = 'xz' } = options;
  const debianVersion = toDebianVersion(version);
  const bytes = listTree(staging).reduce((sum, path) => sum + statSync(join(staging, path)).size, 0);
  const control = join(staging, 'DEBIAN');
  cpSync(join(projectRoot(), 'packaging/agent/debian'), control, { recursive: true });
  for (const path of ['..', '.', ...listTree(control)]) chmodSync(join(control, path), 0o755);
  writeFileSync(
    join(control, 'control'),
    `Package: slipway-agent
Version: ${debianVersion}
Architecture: ${runtime.architecture}
Maintainer: ${maintainerOf(process.env)}
Installed-Size: ${Math.ceil(bytes / 1024)}
Depends: ${[...runtime.depends, 'init-system-helpers (>= 1.54~)'].join(', ')}
Section: admin
Priority: optional
Description: Slipway provisioning agent
 Reports this machine to a Slipway site and applies the configuration that it
 receives. Includes its own Node.js runtime.
`,
  );
  const output = resolve(outputDirectory, `slipway-agent_${debianVersion}_${runtime.architecture}.deb`);
  run('dpkg-deb', [
    '--build',
    '--root-owner-group',
    `-Z${compression}`,
    `-z${compressionLevel}`,
    staging,
    output,
  ]);
  return output;
}

function buildRpm(staging: string, options: PackageOptions): string {
  const { runtime, version, outputDirectory, compression = 'xz' } = options;
  const architecture = runtime.architecture === 'amd64' ? 'x86_64' : 'aarch64';
  // An RPM version cannot contain a hyphen.
  const rpmVersion = toDebianVersion(version).replaceAll('-', '_');
  const name = `slipway-agent-${rpmVersion}-1.${architecture}.rpm`;
  // Distributions name their packages differently, but all of them provide libraries in this form.
  const requires = ['libc.so.6(GLIBC_2.28)', ...runtime.libraries.map((library) => `${library}()`)];
  using work = mkdtempDisposableSync(join(tmpdir(), 'slipway-rpm-'));
  const macros = {
    _topdir: work.path,
    _rpmdir: work.path,
    _rpmfilename: name,
    _binary_payload: `w${compressionLevel}.${compression === 'xz' ? 'xzdio' : 'gzdio'}`,
    agent_version: rpmVersion,
    agent_requires: requires.map((each) => `${each}(64bit)`).join(' '),
  };
  const defines = Object.entries(macros).flatMap(([macro, value]) => ['--define', `${macro} ${value}`]);
  const spec = join(projectRoot(), 'packaging/agent/slipway-agent.spec');
  const args = ['-bb', '--quiet', '--target', `${architecture}-linux`, ...defines, spec];
  run('rpmbuild', args, { SLIPWAY_TREE: join(staging, 'usr') });
  cpSync(join(work.path, name), join(outputDirectory, name));
  return join(outputDirectory, name);
}

/** In Debian and RPM versions, a tilde marks a pre-release. */
function toDebianVersion(version: string): string {
  return version.replace('-', '~');
}

function changelog(version: string): string {
  return `slipway-agent (${toDebianVersion(version)}) unstable; urgency=medium

  * See CHANGELOG.md in the Slipway source for the changes.

 -- ${maintainerOf(process.env)}  ${new Date().toUTCString().replace('GMT', '+0000')}
`;
}

/**
 * Returns `NAME <ADDRESS>`. As in Debian's tools, DEBEMAIL may have that form too.
 *
 * @throws PackagingError if the variables do not give that form
 */
export function maintainerOf({ DEBFULLNAME: fullName, DEBEMAIL: email = '' }: NodeJS.ProcessEnv): string {
  const [, name, address = email.trim()] = /^(.*)<(.*)>$/.exec(email.trim()) ?? [];
  const maintainer = `${fullName?.trim() || name?.trim() || 'The Slipway authors'} <${address || 'unknown@slipway.invalid'}>`;
  if (/^[^<>\p{Cc}]{1,200} <[^<>@\s]{1,64}@[^<>@\s]{1,253}>$/u.test(maintainer)) return maintainer;
  throw new PackagingError('DEBFULLNAME must be a name and DEBEMAIL an email address, each on one line.');
}

function listTree(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).toSorted();
}

export function isInstalled(program: string): boolean {
  return spawnSync(program, ['--version']).error === undefined;
}

function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  try {
    execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'], env: { ...process.env, ...env } });
  } catch (cause) {
    throw new PackagingError(
      `${program} is missing or failed. The build needs GNU tar and dpkg-deb, and rpmbuild for an .rpm.`,
      {
        cause,
      },
    );
  }
}

// Builds tiny .deb and .rpm packages, and repositories of them.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { sha256 } from '../../packaging/agent/checksums.ts';
import { testFolder } from './fakes/fake-terminal.ts';

export type Format = 'deb' | 'rpm';

export interface TestPackage {
  readonly name: string;
  readonly version: string;
  /** Shell code for /usr/bin/NAME. Without it, the package has only a document. */
  readonly program?: string;
  /** Shell code that must succeed for the package to count as installed. */
  readonly script?: string;
  /** A package and its lowest version. */
  readonly needs?: readonly [name: string, version: string];
  /** A package that this one removes. */
  readonly replaces?: string;
  readonly provides?: string;
}

/** Writes the package to the folder, under its usual name, and returns its path. */
export function testPackage(format: Format, description: TestPackage, folder: string): string {
  const tree = testFolder();
  const file = join(tree, fileOf(description));
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `#!/bin/sh\n${description.program}\n`, { mode: 0o755 });
  return (format === 'deb' ? buildDeb : buildRpm)(description, tree, folder);
}

function fileOf({ name, program }: TestPackage): string {
  return program === undefined ? `/usr/share/${name}.txt` : `/usr/bin/${name}`;
}

function fields(values: Record<string, string | undefined>): string {
  return Object.entries(values)
    .map(([field, value]) => (value === undefined ? '' : `${field}: ${value}\n`))
    .join('');
}

function buildDeb(description: TestPackage, tree: string, folder: string): string {
  const { name, version, script = ':', needs, replaces, provides } = description;
  const control = fields({
    Package: name,
    Version: version,
    Architecture: 'amd64',
    Maintainer: 'Test <test@example.net>',
    Depends: needs && `${needs[0]} (>= ${needs[1]})`,
    Conflicts: replaces,
    Provides: provides,
    Description: 'test',
  });
  mkdirSync(join(tree, 'DEBIAN'), { mode: 0o755 });
  writeFileSync(join(tree, 'DEBIAN/control'), control);
  writeFileSync(join(tree, 'DEBIAN/postinst'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const path = join(folder, `${name}_${version}_amd64.deb`);
  execFileSync('dpkg-deb', ['--build', '-Zgzip', tree, path]);
  return path;
}

function buildRpm(description: TestPackage, tree: string, folder: string): string {
  const { name, version, script, needs, replaces, provides } = description;
  const head = fields({
    Name: name,
    Version: version,
    Release: '1',
    Summary: 'test',
    License: 'MIT',
    AutoReqProv: 'no',
    Requires: needs?.join(' >= '),
    Obsoletes: replaces,
    Provides: provides,
  });
  const pre = script === undefined ? '' : `%pre\n${script}\n`;
  writeFileSync(
    join(tree, 'spec'),
    `${head}%description\n%install\ncp -r ${tree}/usr %{buildroot}\n${pre}%files\n${fileOf(description)}\n`,
  );
  const file = `${name}-${version}-1.x86_64.rpm`;
  const macros = [
    `_topdir ${tree}/build`,
    `_rpmdir ${folder}`,
    `_rpmfilename ${file}`,
    '__os_install_post %{nil}',
  ];
  execFileSync('rpmbuild', ['-bb', ...macros.flatMap((each) => ['--define', each]), join(tree, 'spec')], {
    stdio: 'pipe',
  });
  return join(folder, file);
}

/** Replaces the content of a repository. */
export function writeRepository(format: Format, packages: readonly TestPackage[], folder: string): void {
  rmSync(folder, { recursive: true });
  mkdirSync(folder);
  const paths = packages.map((each) => testPackage(format, each, folder));
  if (format === 'rpm') return void execFileSync('createrepo_c', [folder]);
  const entries = paths.map((path) => {
    const content = readFileSync(path);
    const location = fields({
      Filename: `./${basename(path)}`,
      Size: `${content.length}`,
      SHA256: sha256(content),
    });
    return `${execFileSync('dpkg-deb', ['--field', path])}${location}\n`;
  });
  writeFileSync(join(folder, 'Packages'), entries.join(''));
}

// Runs `npm run package`, and builds small packages, for the tests of the agent packages.

import { execFile, execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../cli/files/project-root.ts';
import { buildPackages, isInstalled } from '../../packaging/agent/archives.ts';
import { inspectRuntime } from '../../packaging/agent/runtime.ts';
import type { PackageFormat } from '../../shared/agent/package-name.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { pathOf } from '../support/user-data-machine.ts';

export function lacks(...programs: readonly string[]): boolean {
  return !programs.every(isInstalled);
}

/** The command gets only these variables, so the machine's mirror and proxy settings do not apply. */
export function runPackage(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const options = { cwd: projectRoot(), env: { PATH: process.env.PATH, ...env } };
  return new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) => {
    execFile(process.execPath, ['packaging/agent/main.ts', ...args], options, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

/** Returns the names that `sha256sum -c` verified, and throws if it fails. */
export function verifiedFiles(directory: string): string[] {
  const output = execFileSync(pathOf('sha256sum'), ['--strict', '-c', 'SHA256SUMS'], {
    cwd: directory,
    encoding: 'utf8',
  });
  return output.trim().replaceAll(': OK', '').split('\n');
}

/** Returns a small x64 or arm64 executable that looks like this release of Node.js, which takes long to compress. */
export function smallNode(version: string, architecture: 'x64' | 'arm64'): string {
  const elf = readFileSync('/bin/true');
  elf.writeUInt16LE(architecture === 'x64' ? 62 : 183, 0x12);
  const path = join(testFolder(), 'node');
  writeFileSync(path, Buffer.concat([elf, Buffer.from(`/download/release/v${version}/`)]));
  return path;
}

/** Builds one package for this machine, with /bin/true as its runtime. */
export async function smallPackage(
  format: PackageFormat,
  version: string,
  outputDirectory = testFolder(),
): Promise<string> {
  const runtime = inspectRuntime('/bin/true', 'LICENSE');
  const [path = ''] = await buildPackages({
    runtime,
    version,
    outputDirectory,
    formats: [format],
    compression: 'gzip',
  });
  return path;
}

/** Prepares a root in which rpm can run scriptlets. Its systemctl records its arguments in /calls. */
export function rpmRoot(): string {
  const root = testFolder();
  for (const program of ['sh', 'rm', 'rmdir']) {
    cpSync(realpathSync(pathOf(program)), join(root, 'bin', program));
    for (const library of execFileSync(pathOf('ldd'), [pathOf(program)], { encoding: 'utf8' }).match(
      /\/\S+/g,
    ) ?? [])
      if (!existsSync(root + library)) cpSync(realpathSync(library), root + library);
  }
  writeFileSync(join(root, 'bin/systemctl'), '#!/bin/sh\necho "$*" >>/calls\n', { mode: 0o755 });
  mkdirSync(join(root, 'dev'));
  return root;
}

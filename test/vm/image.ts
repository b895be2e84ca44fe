// Builds the parts of a virtual machine's disk: a cached Debian system, and the agent's tar archive.

import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { projectRoot } from '../../cli/files/project-root.ts';

const tools = ['qemu-system-x86_64', 'socat', 'debootstrap', 'mkfs.ext4'];

/** Runs a program, and returns its output. */
export async function run(program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd: projectRoot() })).stdout;
}

/** Returns a directory with `root` and `vmlinuz`. It is built again only if the script changes. */
export async function baseImage(): Promise<string> {
  const hasTools = tools.every((tool) => spawnSync('sh', ['-c', `command -v ${tool}`]).status === 0);
  if (!hasTools || process.getuid?.() !== 0 || process.arch !== 'x64')
    throw new Error(
      'the VM tests need root on x64 Debian, with qemu-system-x86, socat, debootstrap and e2fsprogs',
    );
  const script = join(projectRoot(), 'test/vm/build-image.sh');
  const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'slipway');
  const image = join(
    cache,
    `vm-${createHash('sha256').update(readFileSync(script)).digest('hex').slice(0, 12)}`,
  );
  mkdirSync(cache, { recursive: true });
  if (!existsSync(image)) await run('sh', script, image);
  return image;
}

/** Runs `npm run package`, and returns the path of the tar archive. */
export async function buildArchive(directory: string): Promise<string> {
  const flags = ['--compression', 'gzip', '--out', directory];
  const printed = await run('npm', 'run', '--silent', 'package', '--', ...flags);
  const archive = /^.*-(?:amd64|x64)\.tar\.gz$/m.exec(printed)?.[0];
  if (archive === undefined) throw new Error(`npm run package built no tar archive for x64: ${printed}`);
  return archive;
}

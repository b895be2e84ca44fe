// Runs the shell script of `slipway user-data` below a temporary root, with only the programs that a test chooses.

import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { readOrEmpty } from '../../shared/files/text-file.js';
import { slipway, testFolder } from './fakes/fake-terminal.js';

const basics = 'cat cut dirname grep gzip mkdir mktemp mv od rm sha256sum tail tar tr'.split(' ');

export function pathOf(program: string): string {
  return execFileSync('sh', ['-c', 'command -v "$1"', 'sh', program], { encoding: 'utf8' }).trim();
}

/** Creates a site and an x86_64 machine that has curl, no package manager, and a `sleep` that hardly waits. */
export async function newMachine() {
  const root = testFolder();
  const at = (path: string) => join(root, path);
  await slipway(['init', at('site'), '--host', '127.0.0.1'], { env: { HOME: root } });
  for (const directory of ['bin', 'local']) mkdirSync(at(directory));
  writeFileSync(at('console'), '');

  const remove = (name: string) => rmSync(at(`bin/${name}`), { force: true });
  const link = (name: string) => symlinkSync(pathOf(name), at(`bin/${name}`));
  /** Adds a program that records its arguments and then runs the shell code. */
  const program = (name: string, code = '') => {
    remove(name);
    writeFileSync(at(`bin/${name}`), `#!/bin/sh\necho ${name} "$@" >>"$HOME/calls"\n${code}\n`, {
      mode: 0o755,
    });
  };
  for (const name of [...basics, 'curl']) link(name);
  program('systemctl');
  program('uname', 'echo x86_64');
  program('sleep', `${pathOf('sleep')} 0.05`);

  const userData = (...flags: string[]) =>
    slipway(['user-data', '--site', at('site'), ...flags], { env: { HOME: root } });

  async function boot(flags: readonly string[], shell = '/bin/sh') {
    const { code, out, err } = await userData('--format', 'shell', ...flags);
    expect(code, err).toBe(0);
    const script = out
      .replaceAll('/etc/slipway', at('etc'))
      .replaceAll('/usr/local', at('local'))
      .replaceAll('/dev/console', at('console'));
    writeFileSync(at('script'), script);
    const { failed, stderr } = await new Promise<{ failed: boolean; stderr: string }>((resolve) => {
      execFile(shell, [at('script')], { env: { HOME: root, PATH: at('bin') } }, (error, _out, stderr) =>
        resolve({ failed: error !== null, stderr }),
      );
    });
    return { failed, stderr, calls: readOrEmpty(at('calls')), console: readOrEmpty(at('console')) };
  }
  return { at, link, remove, program, userData, boot };
}

// Runs the shell script of `slipway user-data` below a temporary root, with only the programs that a test chooses.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { readOrEmpty } from '../../shared/files/text-file.ts';
import { slipway, testFolder } from './fakes/fake-terminal.ts';

const basics =
  'base64 cat cut dirname grep gzip head mkdir mktemp mv od rm sed sha256sum sort tail tar tr wc'.split(' ');

/** Shell code for the end of a package manager, which enters the packages of an installation into the database. */
const recordInstallation = `case " $* " in *" -s "* | *" --assumeno "*) ;; *" install "*)
  for each; do
    case $each in /*) cat "$each" >"$HOME/installed"; each=slipway-agent ;; esac
    echo "ii $each" >>"$HOME/database"
  done
esac`;

/** The programs that query each manager's database. */
const queries = {
  'apt-get': {
    dpkg: '[ "$1" != --print-architecture ] || echo amd64',
    'dpkg-deb': 'case $3 in Package) echo slipway-agent ;; *) echo amd64 ;; esac',
    'dpkg-query': 'cat "$HOME/database"',
  },
  dnf: {
    rpm: 'for last; do :; done; case $1 in -qp) echo slipway-agent ;; -q) grep -qxFe "ii $last" "$HOME/database" ;; esac',
  },
};

export function pathOf(program: string): string {
  return execFileSync('sh', ['-c', 'command -v "$1"', 'sh', program], { encoding: 'utf8' }).trim();
}

/** Creates a site and an x86_64 machine that has curl, no package manager, and a `sleep` that hardly waits. */
export async function newMachine() {
  const root = testFolder();
  const at = (path: string) => join(root, path);
  await slipway(['init', at('site'), '--host', '127.0.0.1'], { env: { HOME: root } });
  for (const directory of ['bin', 'local', 'tmp']) mkdirSync(at(directory));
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
  /** Makes this a Debian or Fedora machine. Its package manager runs the shell code, and keeps a package file in `installed`. */
  const packageManager = (name: keyof typeof queries, code = '') => {
    writeFileSync(at('os-release'), `ID=${name === 'dnf' ? 'fedora' : 'debian'}\n`);
    writeFileSync(at('database'), '');
    program(name, `${code}\n${recordInstallation}`);
    for (const [query, answer] of Object.entries(queries[name]))
      writeFileSync(at(`bin/${query}`), `#!/bin/sh\n${answer}\n`, { mode: 0o755 });
  };
  for (const name of [...basics, 'curl']) link(name);
  program('systemctl');
  program('uname', 'echo x86_64');
  program('sleep', `${pathOf('sleep')} 0.05`);

  const userData = (...flags: string[]) =>
    slipway(['user-data', '--site', at('site'), ...flags], { env: { HOME: root } });

  async function render(...flags: string[]): Promise<string> {
    const { code, out, err } = await userData(...flags);
    expect(code, err).toBe(0);
    return out
      .replaceAll('/etc/slipway', at('etc'))
      .replaceAll(':/usr/sbin:/usr/bin:/sbin:/bin', '')
      .replaceAll('/etc/os-release', at('os-release'))
      .replaceAll('/usr/local', at('local'))
      .replaceAll('/run/systemd/system', at('systemd'))
      .replaceAll('/dev/console', at('console'));
  }

  const boot = async (flags: readonly string[], shell = '/bin/sh') =>
    run(await render('--format', 'shell', ...flags), shell);

  /** Writes the document's files, and runs its command, which it also returns. */
  async function bootCloudConfig(flags: readonly string[]) {
    const { write_files: files, runcmd } = parse(await render(...flags), { version: '1.1' });
    for (const { path, content } of files) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, content);
    }
    const command: string = runcmd[0][2];
    return { command, ...(await run(command, '/bin/sh')) };
  }

  /** Resolves when the script has ended and its output is closed, which is what cloud-init waits for. */
  async function run(script: string, shell: string, isPiped = false) {
    writeFileSync(at('script'), script);
    const env = { HOME: root, PATH: at('bin'), TMPDIR: at('tmp'), no_proxy: '127.0.0.1' };
    const child = spawn(shell, isPiped ? [] : [at('script')], { env, detached: true });
    // A script that fails does not read the rest.
    if (isPiped) child.stdin.on('error', () => {}).end(script);
    // The script's background job would otherwise write to the root while that is being removed.
    onTestFinished(() => killGroup(child));
    child.stdout.resume();
    const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'close')]);
    return {
      failed: code !== 0,
      stderr,
      calls: readOrEmpty(at('calls')),
      console: readOrEmpty(at('console')),
    };
  }
  const pipe = (script: string, shell = '/bin/sh') => run(script, shell, true);
  return { at, link, remove, program, packageManager, userData, render, run, pipe, boot, bootCloudConfig };
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // Every process of the group has ended.
  }
}

// Runs TPM emulators on Unix sockets. The tests that need them are skipped if the programs are missing.

import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { until } from '../../cli/demo/launch/until.ts';

export const hasSwtpm = ['swtpm', 'swtpm_setup', 'tpm2_getcap'].every(
  (program) => spawnSync(program, ['--version']).error === undefined,
);
if (!hasSwtpm) process.stderr.write('skipping the TPM tests: install swtpm, swtpm-tools and tpm2-tools\n');

export class Swtpm {
  readonly directory: string;
  readonly tcti: string;
  #process: ChildProcess | undefined;

  constructor(directory: string) {
    mkdirSync(join(directory, 'ca'), { recursive: true });
    this.directory = directory;
    this.tcti = `swtpm:path=${this.path('socket')}`;
  }

  path(file: string): string {
    return join(this.directory, file);
  }

  /** Stores an RSA and a P-384 key with certificates from a new CA, whose files are in `ca`. */
  async manufacture(): Promise<this> {
    const files = { statedir: '', signingkey: 'key.pem', issuercert: 'issuer.pem', certserial: 'serial' };
    const lines = Object.entries(files).map(([key, file]) => `${key} = ${this.path(`ca/${file}`)}\n`);
    writeFileSync(this.path('ca.conf'), lines.join(''));
    writeFileSync(this.path('ca.options'), '');
    writeFileSync(
      this.path('setup.conf'),
      `create_certs_tool = swtpm_localca\ncreate_certs_tool_config = ${this.path('ca.conf')}\ncreate_certs_tool_options = ${this.path('ca.options')}\n`,
    );
    const args = [
      '--tpm2',
      '--tpmstate',
      this.directory,
      '--create-ek-cert',
      '--config',
      this.path('setup.conf'),
    ];
    await promisify(execFile)('swtpm_setup', args);
    return this;
  }

  async start(): Promise<this> {
    const socket = this.path('socket');
    const sockets = [socket, `${socket}.ctrl`];
    for (const each of sockets) rmSync(each, { force: true });
    const channels = ['--server', `type=unixio,path=${socket}`, '--ctrl', `type=unixio,path=${socket}.ctrl`];
    const state = ['--tpmstate', `dir=${this.directory}`, '--flags', 'not-need-init,startup-clear'];
    this.#process = spawn('swtpm', ['socket', '--tpm2', ...channels, ...state], { stdio: 'ignore' });
    await until(() => sockets.every((each) => existsSync(each)), { what: 'the emulator', timeoutMs: 30_000 });
    return this;
  }

  /** Stops the emulator as a power cut would. */
  async kill(): Promise<void> {
    if (this.#process?.kill('SIGKILL')) await once(this.#process, 'exit');
  }

  /** Defines and writes an NV index, as a manufacturer would. */
  async store(index: number, content: Buffer): Promise<void> {
    writeFileSync(this.path('index'), content);
    const attributes = 'ppwrite|ppread|ownerread|authread|no_da|platformcreate';
    await this.tool('nvdefine', `${index}`, '-C', 'p', '-s', `${content.length}`, '-a', attributes);
    await this.tool('nvwrite', `${index}`, '-C', 'p', '-i', 'index');
  }

  /** Runs a program of tpm2-tools, and returns its output. */
  async tool(name: string, ...args: string[]): Promise<string> {
    return (
      await promisify(execFile)(`tpm2_${name}`, ['--tcti', this.tcti, ...args], { cwd: this.directory })
    ).stdout;
  }
}

// Runs the built `slipway` command until it prints the dashboard's URL.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import type { Stack } from '../../cli/demo/launch/stack.ts';

export interface UiProcess {
  readonly url: string;
  /** Everything that it has written to standard output and standard error. */
  output(): string;
  /** Sends a signal, by default SIGINT, and resolves with the exit code. Idempotent. */
  stop(signal?: NodeJS.Signals): Promise<number | null>;
}

/** Returns the flags that connect to the stack's provisioner with a role. */
export function connectionFlags({ ports, trust }: Stack, role: string): string[] {
  const address = ['--provisioner', `127.0.0.1:${ports.provisioner}`];
  if (trust === undefined) return [...address, '--insecure'];
  const file = (name: string) => join(trust.certificates, `${name}.pem`);
  return [...address, '--tls-cert', file(role), '--tls-key', file(`${role}-key`), '--tls-ca', file('ca')];
}

/** @throws Error with the exit code and the output if the command exits first */
export async function startUiProcess(
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<UiProcess> {
  const child = spawn(process.execPath, [builtFile('cli/main.js'), ...args], {
    env: { PATH: process.env.PATH, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const exited = once(child, 'close').then(([code]) => code as number | null);
  let output = '';
  child.stderr.on('data', (text) => {
    output += text;
  });
  const url = await new Promise<string>((resolve, reject) => {
    child.stdout.on('data', (text) => {
      output += text;
      const found = /^(https?:\S+)\n/m.exec(output)?.[1];
      if (found !== undefined) resolve(found);
    });
    void exited.then((code) => reject(new Error(`exited with ${code}: ${output}`)));
  });
  const stop = (signal: NodeJS.Signals = 'SIGINT') => {
    child.kill(signal);
    return exited;
  };
  return { url, output: () => output, stop };
}

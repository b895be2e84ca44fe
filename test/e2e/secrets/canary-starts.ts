// Starts services with invalid settings and captures their output.

import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { entryPoint, type ServiceName } from '../../../cli/demo/launch/programs.ts';

export interface FailedStart {
  readonly name: string;
  readonly service: ServiceName;
  /** Settings as an object, as YAML text, or as command-line flags. */
  readonly settings: object | string | readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface FailedStartResult {
  readonly name: string;
  readonly code: number | null;
  /** Standard output and error. */
  readonly output: string;
}

/** Starts a service that is expected to fail, and resolves when it exits. */
export function runFailingStart(folder: string, start: FailedStart): Promise<FailedStartResult> {
  const { name, service, settings, env = {} } = start;
  const args = Array.isArray(settings) ? settings : ['--config', writeSettings(folder, name, settings)];
  const child = spawn(process.execPath, [entryPoint(service), ...args], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 100_000,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve({ name, code, output }));
  });
}

function writeSettings(folder: string, name: string, settings: object | string): string {
  mkdirSync(folder, { recursive: true });
  const path = join(folder, `${name}.yaml`);
  writeFileSync(path, typeof settings === 'string' ? settings : stringify(settings));
  return path;
}

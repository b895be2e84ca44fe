// Copies the checkout, and runs the manual's commands for the trial site in that copy, on free ports.

import { execFile } from 'node:child_process';
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { startProcess, type TestProcess } from '../support/e2e/site-processes.ts';
import { run, userEnv } from '../support/user-shell.ts';

const portVariables = [
  'DASHBOARD_PORT',
  'DISCOVERY_PORT',
  'DISCOVERY_NODES_PORT',
  'DISCOVERY_MONITOR_PORT',
  'PROVISIONER_PORT',
  'PROVISIONER_MONITOR_PORT',
  'NODES_MONITOR_PORT',
  'INVENTORY_PORT',
] as const;

export interface TrialClone {
  readonly directory: string;
  readonly ports: Readonly<Record<(typeof portVariables)[number], number>>;
  /** Returns the script's standard output, and rejects if any of its commands fails. */
  run(script: string): Promise<string>;
  /** Starts a script that runs until it is stopped, or the test ends. */
  start(script: string): TestProcess;
  remove(): Promise<void>;
}

/** @param compose the program that "docker compose" stands for */
export async function cloneForTrial(compose: readonly string[]): Promise<TrialClone> {
  // Compose names the project after the directory.
  const directory = mkdtempSync(join(tmpdir(), 'slipway-trial-'));
  await copyCheckout(directory);
  const bin = `${directory}.bin`;
  await writeDockerShim(bin, compose);
  const ports = await freePorts([...portVariables]);
  const env = {
    ...userEnv,
    ...Object.fromEntries(Object.entries(ports).map(([name, port]) => [name, String(port)])),
    PATH: `${bin}:${userEnv.PATH}`,
  };
  const options = { cwd: directory, env, maxBuffer: 2 ** 26 };
  const shellArgs = (script: string) => ['-eo', 'pipefail', '-c', `exec </dev/null\n${script}`];
  const runScript = async (script: string) =>
    (await promisify(execFile)('bash', shellArgs(script), options)).stdout;
  return {
    directory,
    ports,
    run: runScript,
    start: (script) => startProcess('bash', shellArgs(script), options),
    remove: async () => {
      await runScript('cd examples/inventory; docker compose down --volumes --remove-orphans --timeout 1');
      for (const path of [directory, bin]) rmSync(path, { recursive: true });
    },
  };
}

/** Includes uncommitted files, and dist/, which saves the images a compilation. */
async function copyCheckout(directory: string): Promise<void> {
  const listed = await run(projectRoot(), 'git', 'ls-files', '-z', '-co', '--exclude-standard');
  for (const path of [...listed.split('\0').filter(Boolean), 'dist']) {
    const source = join(projectRoot(), path);
    if (existsSync(source)) cpSync(source, join(directory, path), { recursive: true });
  }
  await run(directory, 'sh', '-c', 'git init --quiet && git add --all');
}

/** The tests have no terminal, without which `exec` needs -T in Compose 1.29. */
async function writeDockerShim(bin: string, [program = '', ...args]: readonly string[]): Promise<void> {
  const pathOf = async (name: string) => (await run('.', 'sh', '-c', `command -v ${name}`)).trim();
  const script = `#!/bin/sh
[ "$1" = compose ] || exec ${await pathOf('docker')} "$@"
shift
if [ "$1" = exec ] && [ "$2" != -T ]; then shift; set -- exec -T "$@"; fi
exec ${[await pathOf(program), ...args].join(' ')} "$@"
`;
  mkdirSync(bin);
  writeFileSync(join(bin, 'docker'), script);
  chmodSync(join(bin, 'docker'), 0o755);
}

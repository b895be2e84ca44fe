// Runs a real agent on this host, for a site in containers.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { builtFile } from '../../cli/demo/launch/programs.ts';
import type { MovableClock } from '../support/movable-clock.ts';

/** Starts an agent with the files of the user data, below `root`. Returns a function that stops it. */
export function boot(
  root: string,
  userData: string,
  clock: MovableClock,
  identity = 'web-1.example.net',
): () => Promise<void> {
  for (const { path, content, encoding } of parse(userData).write_files) {
    const text = Buffer.from(content, encoding ? 'base64' : 'utf8').toString();
    writeFileSync(join(root, path.split('/').at(-1)), text, { mode: 0o600 });
  }
  const env = {
    ...clock.env,
    PATH: process.env.PATH,
    SLIPWAY_IDENTITY: identity,
    SLIPWAY_JWT_FILE: join(root, 'provisioning.jwt'),
    SLIPWAY_CONFIG_DIR: join(root, 'node'),
    SLIPWAY_STATE_DIR: join(root, 'state'),
  };
  const args = [builtFile('services/agent/main.js'), '--config', join(root, 'agent.yaml')];
  const agent = spawn(process.execPath, args, {
    env,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(agent, 'exit');
  const stop = async () => void (agent.kill() && (await exited));
  onTestFinished(stop);
  return stop;
}

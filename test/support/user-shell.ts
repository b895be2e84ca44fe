// Runs programs such as npm and git as a user's shell would.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/** The environment of a user's shell: without the variables and PATH entries that `npm run` adds. */
export const userEnv = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(npm_|INIT_CWD$|NODE_ENV$)/.test(name)),
  ),
  PATH: process.env.PATH?.split(':')
    .filter((entry) => !entry.includes('node_modules'))
    .join(':'),
  npm_config_prefer_offline: 'true',
};

/** Returns the output. Rejects with `code` and `stderr` if the program fails. */
export async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd, env: userEnv })).stdout;
}

// Tries another version of the agent before it replaces this one. It runs as a child process on a copy of the state,
// and installs nothing. Every later version must keep this contract: with the variable set, it starts, probes its site,
// creates the file `trial.passed` in its state directory and exits with 0.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Registry } from '../../../shared/agent/reports/report.ts';
import { stagingDirectory, stagingPrefix } from '../../../shared/agent/state/layout.ts';
import { type Clock, raceAbort, sleep, waitAtMost } from '../../../shared/async/clock.ts';
import { messageOf } from '../../../shared/errors.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { stateEntries } from '../control/state-entries.ts';
import { OutputFile } from '../platform/hook-output.ts';
import { killGroup } from '../platform/process-group.ts';
import { launcherAt } from './versions.ts';

export const trialVariable = 'SLIPWAY_AGENT_TRIAL';

export interface TrialOptions {
  readonly stateDir: string;
  /** Returns why the node does not reach its site at any current address, or undefined if it does. */
  readonly probe: () => Promise<string | undefined>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const passedFile = 'trial.passed';
/** The time for the new agent to pass, counted while the running one reaches the site. */
const limitMs = 60_000;
const maxOutageMs = 10 * 60_000;
const outageCheckMs = 10_000;
const retryMs = 2_000;
/** An agent that crashes soon after its start must not pass. */
const settleMs = 5_000;

/**
 * Runs the agent below `prefix` with this process's arguments and environment.
 *
 * @throws Error with the failure and the end of the agent's output; the signal's reason
 */
export async function tryVersion(
  prefix: string,
  {
    args,
    env,
    ...options
  }: TrialOptions & { readonly args: readonly string[]; readonly env: NodeJS.ProcessEnv },
): Promise<void> {
  const copy = copyState(options.stateDir);
  const output = new OutputFile(join(copy, 'trial.log'));
  const child = spawn(launcherAt(prefix), args, {
    env: {
      ...env,
      [trialVariable]: '1',
      SLIPWAY_STATE_DIR: copy,
      SLIPWAY_LISTEN: '127.0.0.1:0',
      SLIPWAY_CLOUD_INIT_TIMEOUT: '0s',
      SLIPWAY_LOGFILE: 'stderr',
      SLIPWAY_LOGLEVEL: 'warn',
    },
    stdio: ['ignore', output.descriptor, output.descriptor],
    detached: true,
  });
  const ended = once(child, 'exit').then(
    ([code, signal]) => {
      if (code === 0 && existsSync(join(copy, passedFile))) return '';
      return code === null ? `it was killed by ${signal}` : `it exited with code ${code} during its start`;
    },
    (error: unknown) => `it could not be started: ${messageOf(error)}`,
  );
  try {
    const failure = await resultOf(ended, options);
    if (failure !== '') throw new Error(`${failure}\n${output.tail()}`.trim());
  } finally {
    killGroup(child.pid, 'SIGKILL');
    await ended;
    output.close();
    rmSync(copy, { recursive: true, force: true });
  }
}

/** Returns the failure, or an empty string. An outage of the site extends the time limit. */
async function resultOf(ended: Promise<string>, { probe, clock, signal }: TrialOptions): Promise<string> {
  let result: string | undefined;
  const settled = ended.then((failure) => {
    result = failure;
  });
  const startedAt = clock.monotonic();
  for (let deadline = startedAt + limitMs; clock.monotonic() < deadline;) {
    await raceAbort(waitAtMost(clock, outageCheckMs, settled), signal);
    if (result !== undefined) return result;
    const outage = await probe();
    if (outage === undefined) continue;
    if (clock.monotonic() - startedAt > maxOutageMs)
      return `the site was unreachable for 10 minutes: ${outage}`;
    deadline = clock.monotonic() + limitMs;
  }
  return (
    result ??
    `it did not start and reach the site within ${limitMs / 1000} s, although the running agent reaches it`
  );
}

/** The copy is a staging folder, which the next boot removes if this process is killed. */
function copyState(stateDir: string): string {
  const copy = stagingDirectory(stateDir, `${stagingPrefix}trial`);
  rmSync(copy, { recursive: true, force: true });
  const files = stateEntries(stateDir).filter((path) => /\.(?:json|pem|seed)$/.test(path));
  mkdirSync(copy, { mode: 0o700 });
  for (const path of files) cpSync(path, join(copy, relative(stateDir, path)));
  return copy;
}

/**
 * Returns the destination of the new agent's reports. It sends none of them, but the first one starts the probes.
 *
 * @param onEnd called when the agent has passed or given up
 */
export function trialRegistry(options: TrialOptions, log: Logger, onEnd: () => void): Registry {
  let isStarted = false;
  return {
    report: async () => {
      if (!isStarted) passTrial(options, log).then(onEnd, onEnd);
      isStarted = true;
      return limitMs;
    },
  };
}

async function passTrial({ stateDir, probe, clock, signal }: TrialOptions, log: Logger): Promise<void> {
  const deadline = clock.monotonic() + maxOutageMs + limitMs;
  let logged: string | undefined;
  for (let failure = await probe(); failure !== undefined; failure = await probe()) {
    if (failure !== logged) log.warn({ event: 'report_failed' }, failure);
    logged = failure;
    if (clock.monotonic() > deadline) return;
    await sleep(clock, retryMs, signal);
  }
  await sleep(clock, settleMs, signal);
  writeFileSync(join(stateDir, passedFile), '');
}

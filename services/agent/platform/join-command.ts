// Runs join_command, which prints a JWT from the machine's issuer. No error contains the command or a JWT.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { formatDuration } from '../../../shared/config/durations.ts';
import { messageOf } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { clip } from '../../../shared/text.ts';
import { compactJwtPattern, joinCommandTimeoutMs, maxJoinJwtBytes } from '../../../shared/trust/join.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { hookEnvironment } from './hook-environment.ts';
import { killGroup } from './process-group.ts';

export interface JoinCommand {
  readonly command: string;
  readonly env: NodeJS.ProcessEnv;
  readonly timeoutMs?: number;
}

/** Matches a JWT, and any part of one that is long enough to be a signature. */
const jwtLike = /eyJ[\w.-]{8,}|[\w-]{65,}/g;
const maxQuotedBytes = 300;

/** @throws Error if the command fails, times out or prints anything but a JWT */
export async function runJoinCommand(
  { command, env, timeoutMs = joinCommandTimeoutMs }: JoinCommand,
  audience: string,
  signal: AbortSignal,
): Promise<Secret> {
  const child = spawn('/bin/sh', ['-c', command], {
    env: { ...hookEnvironment(env), SLIPWAY_JOIN_AUDIENCE: audience },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  const stdout = collect(child.stdout);
  const stderr = collect(child.stderr);
  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    await once(child, 'close', { signal: AbortSignal.any([signal, timeout]) });
  } catch (cause) {
    killGroup(child.pid, 'SIGKILL');
    child.stdout.destroy();
    child.stderr.destroy();
    const why = timeout.aborted
      ? `timed out after ${formatDuration(timeoutMs)}`
      : `failed: ${messageOf(cause)}`;
    throw new Error(`join_command ${why}`);
  }
  const jwt = stdout().trim();
  const problem = problemOf(child.exitCode ?? child.signalCode, jwt);
  if (problem !== undefined) throw new Error(`join_command ${problem}${quoteLastLine(stderr())}`);
  return new Secret(jwt);
}

function problemOf(exit: number | string | null, output: string): string | undefined {
  if (exit !== 0) return `exited with ${exit}`;
  if (output === '') return 'printed nothing';
  if (output.length > maxJoinJwtBytes) return `printed more than the limit of ${maxJoinJwtBytes} bytes`;
  return compactJwtPattern.test(output) ? undefined : 'printed something other than a single JWT';
}

/** Returns a function that gives the text so far. It stops growing soon after the limit for a JWT. */
function collect(stream: Readable): () => string {
  let text = '';
  stream.setEncoding('utf8').on('data', (chunk: string) => {
    if (text.length <= 2 * maxJoinJwtBytes) text += chunk;
  });
  return () => text;
}

function quoteLastLine(stderr: string): string {
  const line = stderr.replaceAll(jwtLike, '[redacted]').trim().split('\n').at(-1) ?? '';
  return line === '' ? '' : `: ${printable(clip(line, maxQuotedBytes))}`;
}

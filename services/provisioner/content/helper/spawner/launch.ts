// Starts a program in its own process group and connects its standard streams.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import type { ProgramPipes } from './pipes.ts';
import type { ProgramReport, Setup } from './protocol.ts';

export interface Launched {
  readonly child: ChildProcess;
  /** Also the process group ID. */
  readonly pid: number;
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly stderr: Readable;
  /** Destroys the streams, releases the pipes and unrefs the process, even if it is still running. */
  release(): void;
}

/**
 * Starts the program.
 *
 * @param pipes the pipes for its standard streams; undefined to use Node's socket pairs
 * @throws the system error if the program cannot be started
 */
export async function launch(setup: Setup, pipes: ProgramPipes | undefined): Promise<Launched> {
  try {
    const child = spawnWithPipes(setup, pipes);
    const streams = pipes ?? streamsOf(child);
    if (child.pid === undefined || streams === undefined) throw (await once(child, 'error'))[0];
    const { stdin, stdout, stderr } = streams;
    child.on('error', ignore);
    for (const stream of [stdin, stdout, stderr]) stream.on('error', ignore);
    const release = () => {
      for (const stream of [stdin, stdout, stderr]) stream.destroy();
      child.unref();
      pipes?.release('used');
    };
    return { child, pid: child.pid, stdin, stdout, stderr, release };
  } catch (error) {
    pipes?.release('unused');
    throw error;
  }
}

/** Returns the report for a program that could not be started. */
export function notStarted(error: unknown): ProgramReport {
  const code = error instanceof Error && 'code' in error ? String(error.code) : String(error);
  return { end: { kind: 'NOT_STARTED', code }, stderr: '', stderrBytes: 0 };
}

function spawnWithPipes({ command, env }: Setup, pipes: ProgramPipes | undefined): ChildProcess {
  const [file, ...args] = command;
  try {
    const stdio = pipes === undefined ? 'pipe' : [...pipes.childFds];
    return spawn(file, args, { env, detached: true, stdio });
  } finally {
    pipes?.closeChildFds();
  }
}

function streamsOf({
  stdin,
  stdout,
  stderr,
}: ChildProcess): Pick<Launched, 'stdin' | 'stdout' | 'stderr'> | undefined {
  return stdin !== null && stdout !== null && stderr !== null ? { stdin, stdout, stderr } : undefined;
}

function ignore(): void {}

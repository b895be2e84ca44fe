// Exec mode: runs one process per input, enforces the timeout and output limit, and kills its process group at the end.

import type { Clock, Timer } from '../../../../../shared/async/clock.ts';
import { type Launched, launch } from './launch.ts';
import type { PipePool, ProgramPipes } from './pipes.ts';
import { killGroup } from './process-group.ts';
import { maxStderrBytes, type ProgramEnd, type Setup } from './protocol.ts';
import type { ProcessGroupListener, Program, ProgramEvents, ProgramSource } from './source.ts';
import { Tail } from './tail.ts';

/** How long to wait for the pipes of a killed group to close. A process that left the group may hold them open. */
const closeTimeoutMs = 500;

/** Starts a new process for each input. */
export class ExecProgramSource implements ProgramSource {
  readonly #setup: Setup;
  readonly #pipes: PipePool;
  readonly #clock: Clock;
  readonly #groups: ProcessGroupListener;

  constructor(setup: Setup, pipes: PipePool, clock: Clock, groups: ProcessGroupListener) {
    this.#setup = setup;
    this.#pipes = pipes;
    this.#clock = clock;
    this.#groups = groups;
  }

  async start(input: Buffer, events: ProgramEvents): Promise<Program> {
    return startProgram(this.#setup, input, await this.#pipes.take(), this.#clock, this.#groups, events);
  }

  /** Exec mode has no idle processes to stop. */
  async close(): Promise<void> {}
}

/**
 * Starts the program in its own process group.
 *
 * @param pipes the pipes for its standard streams; undefined to use Node's socket pairs
 * @throws the system error if the program cannot be started
 */
export async function startProgram(
  setup: Setup,
  input: Buffer,
  pipes: ProgramPipes | undefined,
  clock: Clock,
  groups: ProcessGroupListener,
  events: ProgramEvents,
): Promise<Program> {
  const launched = await launch(setup, pipes);
  groups.started(launched.pid);
  return new Running(launched, setup, input, clock, groups, events);
}

class Running implements Program {
  readonly #launched: Launched;
  readonly #clock: Clock;
  readonly #groups: ProcessGroupListener;
  readonly #events: ProgramEvents;
  readonly #stderr = new Tail(maxStderrBytes);
  /** Enforces the program's timeout, and afterwards limits the wait for its pipes to close. */
  #timer: Timer;
  #outputBytes = 0;
  #exit: { readonly code: number | null; readonly signal: string | null } | undefined;
  /** The first cause wins; later events do not change it. */
  #end: ProgramEnd | undefined;
  #reported = false;

  constructor(
    launched: Launched,
    setup: Setup,
    input: Buffer,
    clock: Clock,
    groups: ProcessGroupListener,
    events: ProgramEvents,
  ) {
    this.#launched = launched;
    this.#clock = clock;
    this.#groups = groups;
    this.#events = events;
    this.#timer = clock.setTimer(setup.timeoutMs, () => this.#settle({ kind: 'TIMED_OUT' }));
    const { child, stdin, stdout, stderr } = launched;
    child.on('exit', (code, signal) => {
      this.#exit = { code, signal };
      this.#settleIfDone();
    });
    stdout.on('data', (chunk: Buffer) => this.#output(chunk, setup.maxOutputBytes));
    stderr.on('data', (chunk: Buffer) => this.#stderr.push(chunk));
    for (const stream of [stdout, stderr]) stream.on('close', () => this.#settleIfDone());
    // The program may close stdin or leave the input unread; that is not an error.
    stdin.end(input);
  }

  kill(): void {
    this.#settle({ kind: 'KILLED' });
  }

  pause(): void {
    this.#launched.stdout.pause();
  }

  resume(): void {
    this.#launched.stdout.resume();
  }

  #output(chunk: Buffer, limit: number): void {
    if (this.#end !== undefined) return;
    this.#outputBytes += chunk.length;
    if (this.#outputBytes > limit) this.#settle({ kind: 'TOO_LARGE' });
    else this.#events.output(chunk);
  }

  /**
   * A failed program is finished when it exits. A successful one is finished only when stdout has closed too, because a
   * child process may still be writing the reply.
   */
  #settleIfDone(): void {
    const { stdout, stderr } = this.#launched;
    if (this.#exit === undefined) return;
    if (this.#exit.code !== 0 || stdout.closed) this.#settle({ kind: 'EXITED', ...this.#exit });
    if (stdout.closed && stderr.closed) this.#report();
  }

  #settle(end: ProgramEnd): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#timer.cancel();
    killGroup(this.#launched.pid, this.#exit !== undefined);
    // Drain and discard further output: only EOF shows that all writers are gone.
    this.#launched.stdout.resume();
    this.#timer = this.#clock.setTimer(closeTimeoutMs, () => this.#report());
  }

  #report(): void {
    if (this.#reported) return;
    this.#reported = true;
    this.#timer.cancel();
    this.#launched.release();
    this.#groups.gone(this.#launched.pid);
    const end = this.#end ?? { kind: 'KILLED' };
    this.#events.ended({ end, stderr: this.#stderr.toString(), stderrBytes: this.#stderr.total });
  }
}

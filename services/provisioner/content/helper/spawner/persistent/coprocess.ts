// One persistent helper process, which reads a line and answers with a line. Any protocol violation kills its process
// group.

import type { Clock, Timer } from '../../../../../../shared/async/clock.ts';
import type { Launched } from '../launch.ts';
import { killGroup } from '../process-group.ts';
import {
  type Closed,
  type Exit,
  maxStderrBytes,
  type ProcessLoss,
  type ProgramEnd,
  type ProgramReport,
  type Setup,
} from '../protocol.ts';
import { Tail } from '../tail.ts';
import { Answer } from './line.ts';

/** How long the pipes may stay open after the process exits, or the process may run after a pipe closes. */
const closeTimeoutMs = 500;
/** How long an idle process has to exit after its stdin is closed. */
const exitGraceMs = 1_000;

/** The reason that the process ended or was killed. */
type Cause =
  | Exit
  | Closed
  | { readonly kind: 'PROTOCOL_ERROR'; readonly fault?: 'MULTIPLE_LINES' | 'INPUT_NOT_READ' }
  | { readonly kind: 'OUTDATED' }
  | { readonly kind: 'TOO_LARGE' | 'TIMED_OUT' | 'KILLED' };

/** The result of one request. */
export interface Outcome {
  readonly report: ProgramReport;
  /**
   * True if the process may have ended before it read the request: it answered earlier ones and wrote nothing for this
   * one.
   */
  readonly isRetryable: boolean;
}

interface PendingRequest {
  readonly answer: Answer;
  output(chunk: Buffer): void;
  resolve(outcome: Outcome): void;
}

export class Coprocess {
  readonly #launched: Launched;
  readonly #setup: Setup;
  readonly #clock: Clock;
  readonly #onGone: (loss: ProcessLoss | undefined) => void;
  #answered = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;
  /** Stderr since the last answer. */
  #stderr = new Tail(maxStderrBytes);
  #request: PendingRequest | undefined;
  #isStopping = false;
  #exit: Exit | undefined;
  /** The first cause wins; later events do not change it. */
  #cause: Cause | undefined;
  #isGone = false;
  /** Limits the wait for the pipes to close or for the process to exit. */
  #timer: Timer | undefined;

  /** @param onGone called once, when the process has ended and its pipes are released */
  constructor(
    launched: Launched,
    setup: Setup,
    clock: Clock,
    onGone: (loss: ProcessLoss | undefined) => void,
  ) {
    this.#launched = launched;
    this.#setup = setup;
    this.#clock = clock;
    this.#onGone = onGone;
    const { child, stdin, stdout, stderr } = launched;
    stdout.on('data', (chunk: Buffer) => this.#onOutput(chunk));
    stderr.on('data', (chunk: Buffer) => this.#stderr.push(chunk));
    child.on('exit', (code, signal) => this.#exited({ kind: 'EXITED', code, signal }));
    stdin.on('close', () => this.#closed('stdin'));
    stdout.on('close', () => this.#closed('stdout'));
    stderr.on('close', () => this.#goneIfClosed());
  }

  /** True if the process can accept a request. */
  get isReady(): boolean {
    const { stdin, stdout } = this.#launched;
    const isOver = this.#cause !== undefined || this.#exit !== undefined || this.#isStopping;
    return !isOver && this.#request === undefined && !stdout.closed && stdin.writable;
  }

  /** The time of the last answer, in monotonic milliseconds. */
  get answeredAt(): number {
    return this.#answeredAt;
  }

  /**
   * Sends a line. Requires `isReady`. Resolves when the process has answered or ended.
   *
   * @param output called with each chunk of the answer, excluding the newline
   */
  ask(line: Buffer, output: (chunk: Buffer) => void): Promise<Outcome> {
    return new Promise((resolve) => {
      this.#request = { answer: new Answer(this.#setup.maxOutputBytes), output, resolve };
      this.#launched.stdin.write(line);
    });
  }

  /** Kills the process group. */
  kill(kind: 'TIMED_OUT' | 'KILLED' | 'OUTDATED'): void {
    this.#end({ kind });
  }

  /** Kills a busy process. Closes the stdin of an idle one and kills it if it does not exit in time. */
  stop(): void {
    if (this.#request !== undefined) {
      this.kill('KILLED');
    } else {
      this.#isStopping = true;
      this.#launched.stdin.end();
      this.#wait(exitGraceMs, { kind: 'KILLED' });
    }
  }

  pause(): void {
    this.#launched.stdout.pause();
  }

  resume(): void {
    this.#launched.stdout.resume();
  }

  #onOutput(chunk: Buffer): void {
    if (this.#cause !== undefined) return;
    const request = this.#request;
    if (request === undefined) {
      this.#end({ kind: 'PROTOCOL_ERROR' });
      return;
    }
    const { answer } = request;
    if (answer.isComplete) {
      answer.push(chunk);
      return;
    }
    const part = answer.push(chunk);
    if (answer.isTooLarge) {
      this.#end({ kind: 'TOO_LARGE' });
      return;
    }
    if (part.length > 0) request.output(part);
    if (!answer.isComplete) return;
    if (this.#launched.stdin.writableLength > 0) {
      // The unread part of the request would be taken for the next request.
      this.#end({ kind: 'PROTOCOL_ERROR', fault: 'INPUT_NOT_READ' });
    } else {
      // Read pending stdout and stderr first, because that output belongs to this answer.
      void flushIo().then(() => this.#answer(request));
    }
  }

  #answer(request: PendingRequest): void {
    if (this.#request !== request || this.#cause !== undefined) return;
    if (request.answer.isAmbiguous) {
      this.#end({ kind: 'PROTOCOL_ERROR', fault: 'MULTIPLE_LINES' });
      return;
    }
    this.#request = undefined;
    this.#answered += 1;
    this.#answeredAt = this.#clock.monotonic();
    const report = this.#report({ kind: 'ANSWERED' });
    this.#stderr = new Tail(maxStderrBytes);
    this.resume();
    if (!request.answer.isAlone) this.#end({ kind: 'PROTOCOL_ERROR' });
    request.resolve({ report, isRetryable: false });
  }

  #exited(exit: Exit): void {
    this.#exit = exit;
    // Remaining members of the group cannot serve requests and may hold the pipes open.
    killGroup(this.#launched.pid, true);
    if (this.#launched.stdout.closed) this.#end(exit);
    else this.#wait(closeTimeoutMs, exit);
    this.#goneIfClosed();
  }

  /** Pipes usually close shortly before the exit event, so wait for it. */
  #closed(stream: 'stdin' | 'stdout'): void {
    if (this.#exit === undefined) {
      if (!this.#isStopping) this.#wait(closeTimeoutMs, { kind: 'CLOSED', stream });
    } else if (stream === 'stdout') {
      this.#end(this.#exit);
    }
    this.#goneIfClosed();
  }

  #wait(ms: number, cause: Cause): void {
    if (this.#cause !== undefined) return;
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(ms, () => this.#end(cause));
  }

  #end(cause: Cause): void {
    const request = this.#request;
    const hasAnswered =
      request?.answer.isComplete === true && (cause.kind === 'EXITED' || cause.kind === 'CLOSED');
    if (hasAnswered) this.#answer(request);
    if (this.#cause !== undefined) return;
    this.#cause = cause;
    killGroup(this.#launched.pid, this.#exit !== undefined);
    // Drain and discard further output: only EOF shows that all writers are gone.
    this.resume();
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(closeTimeoutMs, () => this.#gone());
    this.#goneIfClosed();
  }

  #goneIfClosed(): void {
    const { stdout, stderr } = this.#launched;
    if (this.#cause !== undefined && this.#exit !== undefined && stdout.closed && stderr.closed) this.#gone();
  }

  #gone(): void {
    if (this.#isGone || this.#cause === undefined) return;
    this.#isGone = true;
    this.#timer?.cancel();
    this.#launched.release();
    const cause = this.#cause;
    const endedOnItsOwn = cause.kind === 'EXITED' || cause.kind === 'CLOSED';
    const request = this.#request;
    this.#request = undefined;
    const isRetryable = endedOnItsOwn && this.#answered > 0 && request?.answer.hasBegun === false;
    const failsNoRun = request === undefined || isRetryable;
    const isReportable = endedOnItsOwn || cause.kind === 'PROTOCOL_ERROR' || cause.kind === 'OUTDATED';
    const isLoss = !this.#isStopping && isReportable && failsNoRun;
    const stderr = this.#stderr.toString();
    this.#onGone(
      isLoss ? { cause, hadRequest: request !== undefined, answered: this.#answered, stderr } : undefined,
    );
    request?.resolve({ report: this.#report(endOf(cause, this.#answered)), isRetryable });
  }

  #report(end: ProgramEnd): ProgramReport {
    return { end, stderr: this.#stderr.toString(), stderrBytes: this.#stderr.total };
  }
}

function endOf(cause: Cause, answered: number): ProgramEnd {
  switch (cause.kind) {
    case 'EXITED':
    case 'CLOSED':
      return { kind: 'UNANSWERED', cause, answered };
    case 'TIMED_OUT':
      return { kind: 'TIMED_OUT', answered };
    case 'PROTOCOL_ERROR':
      return { kind: 'PROTOCOL_ERROR', fault: cause.fault ?? 'MULTIPLE_LINES' };
    case 'TOO_LARGE':
      return { kind: 'TOO_LARGE' };
    case 'KILLED':
    case 'OUTDATED':
      return { kind: 'KILLED' };
  }
}

/**
 * Resolves after output and exits that were pending at the time of the call have been handled. The event loop polls for
 * I/O once between the two immediates.
 */
export function flushIo(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(() => setImmediate(resolve));
  });
}

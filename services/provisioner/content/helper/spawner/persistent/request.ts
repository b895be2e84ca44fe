// One request to a persistent helper. Retries once on a new process if the first may have ended before reading the
// request. The timeout covers both attempts, including process startup, but not the wait for code that is being written.

import type { Clock } from '../../../../../../shared/async/clock.ts';
import { notStarted } from '../launch.ts';
import type { ProgramReport } from '../protocol.ts';
import type { Program, ProgramEvents } from '../source.ts';
import type { Coprocess } from './coprocess.ts';

/** Lends out persistent processes. */
export interface CoprocessProvider {
  /** Resolves once take() returns only processes that run the helper's present code. */
  checkCode(): Promise<void>;
  /**
   * Returns an idle process, or starts one if there is none.
   *
   * @throws the system error if the program cannot be started
   */
  take(): Promise<Coprocess>;
  /** Like take(), but always starts a new process. */
  takeFresh(): Promise<Coprocess>;
  /** Returns a process to the pool. A process that is no longer ready is dropped. */
  putBack(coprocess: Coprocess): void;
}

export class PersistentRequest implements Program {
  readonly #coprocesses: CoprocessProvider;
  readonly #line: Buffer;
  readonly #events: ProgramEvents;
  #coprocess: Coprocess | undefined;
  #release: ((reusable: boolean) => void) | undefined;
  /** Set once the request has timed out or been cancelled. */
  #stop: 'TIMED_OUT' | 'KILLED' | undefined;
  readonly #stopped = Promise.withResolvers<void>();

  constructor(
    coprocesses: CoprocessProvider,
    line: Buffer,
    timeoutMs: number,
    clock: Clock,
    events: ProgramEvents,
  ) {
    this.#coprocesses = coprocesses;
    this.#line = line;
    this.#events = events;
    void this.#ask(timeoutMs, clock).then((report) => events.ended(report, this.#release));
  }

  kill(): void {
    this.#stopFor('KILLED');
  }

  pause(): void {
    this.#coprocess?.pause();
  }

  resume(): void {
    this.#coprocess?.resume();
  }

  #stopFor(why: 'TIMED_OUT' | 'KILLED'): void {
    this.#stop ??= why;
    this.#stopped.resolve();
    this.#coprocess?.kill(why);
  }

  async #ask(timeoutMs: number, clock: Clock): Promise<ProgramReport> {
    await Promise.race([this.#coprocesses.checkCode(), this.#stopped.promise]);
    if (this.#stop !== undefined) return stopped(this.#stop);
    const timer = clock.setTimer(timeoutMs, () => this.#stopFor('TIMED_OUT'));
    try {
      const first = await this.#askOne(await this.#coprocesses.take());
      if (!first.isRetryable) return first.report;
      const second = await this.#askOne(await this.#coprocesses.takeFresh());
      return second.report;
    } catch (error) {
      return notStarted(error);
    } finally {
      timer.cancel();
    }
  }

  async #askOne(coprocess: Coprocess) {
    if (this.#stop !== undefined) {
      this.#coprocesses.putBack(coprocess);
      return { report: stopped(this.#stop), isRetryable: false };
    }
    this.#coprocess = coprocess;
    const outcome = await coprocess.ask(this.#line, (chunk) => this.#events.output(chunk));
    this.#coprocess = undefined;
    if (outcome.report.end.kind === 'ANSWERED') {
      this.#release = (reusable) => {
        if (reusable) this.#coprocesses.putBack(coprocess);
        else coprocess.kill('KILLED');
      };
    }
    return outcome;
  }
}

function stopped(kind: 'TIMED_OUT' | 'KILLED'): ProgramReport {
  const end = kind === 'TIMED_OUT' ? { kind, answered: 0 } : { kind };
  return { end, stderr: '', stderrBytes: 0 };
}

// Pool of persistent helper processes, started on demand. It grows to the peak number of concurrent requests, which the
// caller must limit. After the helper's code has changed, a process finishes its request and gets no other.

import { type Clock, sleep } from '../../../../../../shared/async/clock.ts';
import { launch } from '../launch.ts';
import type { PipePool } from '../pipes.ts';
import type { Setup } from '../protocol.ts';
import type { ProcessGroupListener, Program, ProgramEvents, ProgramSource } from '../source.ts';
import { CodeVersion } from './code-version.ts';
import { Coprocess, flushIo } from './coprocess.ts';
import { type CoprocessProvider, PersistentRequest } from './request.ts';

/**
 * The minimum idle time after an answer. Extra output in this window is detected as a protocol error; later it would be
 * indistinguishable from the next answer. This limits each process to 500 answers per second.
 */
const minIdleMs = 2;

export class CoprocessPool implements ProgramSource, CoprocessProvider {
  readonly #setup: Setup;
  readonly #pipes: PipePool;
  readonly #clock: Clock;
  readonly #groups: ProcessGroupListener;
  readonly #code: CodeVersion;
  /** Each process, with the version of the code from which it was started. */
  readonly #all = new Map<Coprocess, string>();
  /** Ordered by idle time, longest first. */
  readonly #idle: Coprocess[] = [];
  /** Starts are serialised so that they share batches of pipes. */
  #lastStart: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  #onEmpty: () => void = () => {};

  constructor(setup: Setup, pipes: PipePool, clock: Clock, groups: ProcessGroupListener) {
    this.#setup = setup;
    this.#pipes = pipes;
    this.#clock = clock;
    this.#groups = groups;
    this.#code = new CodeVersion(setup.codeFiles, clock);
  }

  async start(input: Buffer, events: ProgramEvents): Promise<Program> {
    return new PersistentRequest(this, input, this.#setup.timeoutMs, this.#clock, events);
  }

  checkCode(): Promise<void> {
    return this.#code.refresh();
  }

  async take(): Promise<Coprocess> {
    for (;;) {
      const next = this.#idle.shift();
      if (next === undefined) return this.takeFresh();
      if (!next.isReady) continue;
      if (this.#all.get(next) !== this.#code.current) {
        // Closing its input is not safe: a shell would leave its loop, and run the edited file from the old offset.
        next.kill('OUTDATED');
        continue;
      }
      const left = next.answeredAt + minIdleMs - this.#clock.monotonic();
      if (left > 0) await sleep(this.#clock, left);
      // Process pending events first: the process may have exited or written unexpected output.
      await flushIo();
      if (next.isReady) return next;
    }
  }

  takeFresh(): Promise<Coprocess> {
    const started = this.#lastStart.then(() => this.#launch());
    this.#lastStart = started.catch(() => {});
    return started;
  }

  putBack(coprocess: Coprocess): void {
    if (coprocess.isReady) this.#idle.push(coprocess);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#lastStart;
    await new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
      for (const coprocess of this.#all.keys()) coprocess.stop();
      if (this.#all.size === 0) resolve();
    });
  }

  async #launch(): Promise<Coprocess> {
    if (this.#isClosed) throw new Error('the helper pool is closed');
    const version = this.#code.current;
    const launched = await launch(this.#setup, await this.#pipes.take());
    const { pid } = launched;
    const coprocess = new Coprocess(launched, this.#setup, this.#clock, (loss) => {
      this.#all.delete(coprocess);
      this.#groups.gone(pid, loss);
      if (this.#all.size === 0) this.#onEmpty();
    });
    this.#all.set(coprocess, version);
    this.#groups.started(pid);
    return coprocess;
  }
}

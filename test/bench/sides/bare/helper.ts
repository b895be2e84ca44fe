// Runs exec-mode helpers for the bare client. As in the provisioner, a small separate process spawns them.

import { availableParallelism } from 'node:os';
import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { commandOf, type HelperKind } from '../../fleet/helper.ts';
import { Program } from '../../process/program.ts';

/** The provisioner's default `helper_concurrency`. */
const concurrency = 2 * availableParallelism();

export class BareHelper {
  readonly ready: Promise<unknown>;
  readonly #program: Program;
  readonly #semaphore = new Semaphore(concurrency);
  readonly #waiting = new Map<number, (output: string) => void>();
  #last = 0;

  constructor(kind: HelperKind) {
    this.#program = new Program('bench/programs/bare-spawner.ts', commandOf(kind));
    this.ready = this.#program.line().then(() => void this.#listen());
  }

  get pid(): number {
    return this.#program.pid;
  }

  /** Runs the helper once and returns its output. */
  run(input: string): Promise<string> {
    return this.#semaphore.use(
      () =>
        new Promise((resolve) => {
          this.#waiting.set(++this.#last, resolve);
          this.#program.send(JSON.stringify({ id: this.#last, input }));
        }),
    );
  }

  end(): void {
    this.#program.kill();
  }

  async #listen(): Promise<void> {
    for (;;) {
      const { id, output } = await this.#program.json<{ readonly id: number; readonly output: string }>();
      this.#waiting.get(id)?.(output);
      this.#waiting.delete(id);
    }
  }
}

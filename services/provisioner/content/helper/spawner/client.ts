// Runs programs through a spawner process. If the spawner dies, the next call starts a new one.

import type { Clock } from '../../../../../shared/async/clock.ts';
import { type ProgramResult, SpawnerConnection, SpawnerLostError } from './connection.ts';
import type { ProcessLoss, Setup } from './protocol.ts';

/** Runs one configured program on each input. */
export interface ProgramRunner {
  /**
   * Runs the program on an input. Aborting the signal kills its process group, and the result is KILLED once the group
   * has exited.
   *
   * @throws SpawnerLostError if the spawner exited first, in which case the program was killed
   */
  run(input: Buffer, signal: AbortSignal): Promise<ProgramResult>;
  /** Kills all running programs and resolves when they have exited. */
  close(): Promise<void>;
}

/** The time that the spawner has to report a result after the program's own timeout. */
const reportGraceMs = 10_000;
const closeTimeoutMs = 2_000;

export interface SpawnerOptions {
  readonly setup: Setup;
  readonly clock: Clock;
  /** Called when the spawner exits unexpectedly. */
  readonly onLost: (error: SpawnerLostError) => void;
  /** Called when a persistent process ends without failing a run. */
  readonly onGone: (loss: ProcessLoss) => void;
}

/** Starts the spawner immediately, while the service's memory is still small and forking is cheap. */
export class Spawner implements ProgramRunner {
  readonly #options: SpawnerOptions;
  #connection: SpawnerConnection | undefined;
  #closed = false;

  constructor(options: SpawnerOptions) {
    this.#options = options;
    this.#connect();
  }

  async run(input: Buffer, signal: AbortSignal): Promise<ProgramResult> {
    if (this.#closed) throw new SpawnerLostError('the service is stopping');
    const connection = this.#connection ?? this.#connect();
    // Kill an unresponsive spawner, such as one that received SIGSTOP.
    const { setup, clock } = this.#options;
    const timer = clock.setTimer(setup.timeoutMs + reportGraceMs, () => connection.kill());
    try {
      return await connection.run(input, signal);
    } finally {
      timer.cancel();
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    const connection = this.#connection;
    if (connection === undefined) return;
    connection.end();
    const timer = this.#options.clock.setTimer(closeTimeoutMs, () => connection.kill());
    await connection.ended;
    timer.cancel();
  }

  #connect(): SpawnerConnection {
    const connection = new SpawnerConnection(this.#options.setup, this.#options.onGone);
    this.#connection = connection;
    void connection.ended.then((error) => {
      if (this.#connection === connection) this.#connection = undefined;
      if (!this.#closed) this.#options.onLost(error);
    });
    return connection;
  }
}

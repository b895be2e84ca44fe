// The spawner's main loop: starts programs on request and reports their results. Kills all programs when the service
// disconnects.

import type { Duplex } from 'node:stream';
import type { Clock } from '../../../../../shared/async/clock.ts';
import { FrameReader } from './frames.ts';
import { notStarted } from './launch.ts';
import { CoprocessPool } from './persistent/pool.ts';
import type { PipePool } from './pipes.ts';
import { ExecProgramSource } from './program.ts';
import { decodeToSpawner, encodeMessage, type FromSpawner, type Setup, type ToSpawner } from './protocol.ts';
import type { ProcessGroupListener, Program, ProgramSource } from './source.ts';

/** Resolves when the service has closed the channel and every program has ended. */
export async function serve(channel: Duplex, pool: PipePool, clock: Clock): Promise<void> {
  const programs = new Programs(channel, pool, clock);
  const reader = new FrameReader();
  try {
    for await (const chunk of channel) {
      for (const frame of reader.push(chunk)) await programs.handle(decodeToSpawner(frame));
    }
  } catch {
    // A broken channel means that the service is gone.
  }
  await programs.close();
}

class Programs {
  readonly #channel: Duplex;
  readonly #pool: PipePool;
  readonly #clock: Clock;
  readonly #running = new Map<number, Program>();
  /** Release callbacks, by request ID, of persistent processes whose answer the service is validating. */
  readonly #releases = new Map<number, (reusable: boolean) => void>();
  #source: ProgramSource | undefined;
  #closed: (() => void) | undefined;

  constructor(channel: Duplex, pool: PipePool, clock: Clock) {
    this.#channel = channel;
    this.#pool = pool;
    this.#clock = clock;
    channel.on('drain', () => {
      for (const program of this.#running.values()) program.resume();
    });
  }

  /** Handles one message. Await each call before the next to preserve message order. */
  async handle(message: ToSpawner): Promise<void> {
    switch (message.type) {
      case 'SETUP':
        this.#source = this.#sourceOf(message.setup);
        break;
      case 'RUN':
        await this.#start(message.id, message.input);
        break;
      case 'KILL':
        this.#running.get(message.id)?.kill();
        break;
      case 'RELEASE':
        this.#releases.get(message.id)?.(message.reusable);
        this.#releases.delete(message.id);
        break;
    }
  }

  /** Kills all programs and resolves when they have exited. */
  async close(): Promise<void> {
    const ended = new Promise<void>((resolve) => {
      this.#closed = resolve;
      for (const program of this.#running.values()) program.kill();
      if (this.#running.size === 0) resolve();
    });
    await Promise.all([ended, this.#source?.close()]);
  }

  #sourceOf(setup: Setup): ProgramSource {
    const groups: ProcessGroupListener = {
      started: (pid) => this.#send({ type: 'STARTED', pid }),
      gone: (pid, loss) => this.#send({ type: 'GONE', pid, loss }),
    };
    switch (setup.mode) {
      case 'exec':
        return new ExecProgramSource(setup, this.#pool, this.#clock, groups);
      case 'persistent':
        return new CoprocessPool(setup, this.#pool, this.#clock, groups);
    }
  }

  async #start(id: number, input: Buffer): Promise<void> {
    if (this.#source === undefined) return;
    try {
      const program = await this.#source.start(input, {
        output: (chunk) => this.#send({ type: 'OUTPUT', id, chunk }),
        ended: (report, release) => {
          this.#running.delete(id);
          if (release !== undefined) this.#releases.set(id, release);
          this.#send({ type: 'ENDED', id, report });
          if (this.#running.size === 0) this.#closed?.();
        },
      });
      this.#running.set(id, program);
    } catch (error) {
      this.#send({ type: 'ENDED', id, report: notStarted(error) });
    }
  }

  #send(message: FromSpawner): void {
    if (!this.#channel.writable) return;
    const taken = this.#channel.write(encodeMessage(message));
    // Backpressure: stop reading the programs' output until the service catches up.
    if (!taken) for (const program of this.#running.values()) program.pause();
  }
}

// The service's connection to one spawner process: starts it, sends it inputs, and kills its programs if it dies.

import { type ChildProcess, spawn } from 'node:child_process';
import type { Duplex } from 'node:stream';
import { modulePath } from '../../../../../shared/process/module-path.ts';
import { Bytes } from './bytes.ts';
import { FrameReader } from './frames.ts';
import { killGroup } from './process-group.ts';
import {
  decodeFromSpawner,
  encodeMessage,
  type FromSpawner,
  type ProcessLoss,
  type ProgramReport,
  type Setup,
  type ToSpawner,
} from './protocol.ts';

/** A program's report and output. */
export interface ProgramResult extends ProgramReport {
  readonly stdout: Bytes;
  /**
   * Set if a persistent process answered, and must be called once. The process gets no further input until then. Pass
   * true to reuse the process or false to kill it.
   */
  readonly release?: (reusable: boolean) => void;
}

/** The spawner exited before the program finished. The program was killed. */
export class SpawnerLostError extends Error {
  override readonly name = 'SpawnerLostError';
}

interface Running {
  readonly stdout: Bytes;
  resolve(result: ProgramResult): void;
  reject(error: SpawnerLostError): void;
}

export class SpawnerConnection {
  readonly #child: ChildProcess;
  readonly #channel: Duplex;
  readonly #onGone: (loss: ProcessLoss) => void;
  readonly #running = new Map<number, Running>();
  /** The leader PIDs of the spawner's running process groups. */
  readonly #groups = new Set<number>();
  #lastId = 0;
  #isEnding = false;
  #gone: SpawnerLostError | undefined;
  /** Resolves when the spawner has exited and its remaining process groups have been sent SIGKILL. */
  readonly ended: Promise<SpawnerLostError>;

  /** @param onGone called when a persistent process ends without failing a run */
  constructor(setup: Setup, onGone: (loss: ProcessLoss) => void) {
    this.#onGone = onGone;
    this.#child = launch(setup.env);
    // File descriptor 3 is a duplex pipe; see launch().
    this.#channel = this.#child.stdio[3] as Duplex;
    const reader = new FrameReader();
    this.#channel.on('data', (chunk: Buffer) => {
      for (const frame of reader.push(chunk)) {
        const message = decodeFromSpawner(frame);
        // The stream cannot be resynchronised after a malformed frame. The next request starts a new spawner.
        if (message === undefined) return void this.#channel.destroy(new Error('malformed frame'));
        this.#handle(message);
      }
    });
    // A spawner is useless without its channel. After end(), it exits on its own.
    this.#channel.on('end', () => {
      if (!this.#isEnding) this.kill();
    });
    this.#channel.on('error', () => this.kill());
    this.#channel.write(encodeMessage({ type: 'SETUP', setup }));
    this.ended = new Promise((resolve) => {
      const end = (status: string) => resolve(this.#handleExit(status));
      this.#child.on('close', (code, signal) => end(signal ?? `exit code ${code}`));
      this.#child.on('error', (error) => {
        if (this.#child.pid === undefined) end(error.message);
      });
    });
  }

  /**
   * Runs the program once. Aborting the signal kills the program, and the result is KILLED once it has exited.
   *
   * @throws SpawnerLostError
   */
  run(input: Buffer, signal: AbortSignal): Promise<ProgramResult> {
    if (this.#gone !== undefined) return Promise.reject(this.#gone);
    this.#lastId += 1;
    const id = this.#lastId;
    const onAbort = () => this.#send({ type: 'KILL', id });
    const result = new Promise<ProgramResult>((resolve, reject) => {
      this.#running.set(id, { stdout: new Bytes(), resolve, reject });
      this.#channel.write(encodeMessage({ type: 'RUN', id, input }));
      if (signal.aborted) onAbort();
      else signal.addEventListener('abort', onAbort, { once: true });
    });
    return result.finally(() => signal.removeEventListener('abort', onAbort));
  }

  /** Closes the channel, which makes the spawner stop its programs and exit. */
  end(): void {
    this.#isEnding = true;
    this.#channel.end();
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #send(message: ToSpawner): void {
    if (this.#channel.writable) this.#channel.write(encodeMessage(message));
  }

  #handle(message: FromSpawner): void {
    switch (message.type) {
      case 'STARTED':
        this.#groups.add(message.pid);
        break;
      case 'GONE':
        this.#groups.delete(message.pid);
        if (message.loss !== undefined) this.#onGone(message.loss);
        break;
      case 'OUTPUT':
        this.#running.get(message.id)?.stdout.push(message.chunk);
        break;
      case 'ENDED': {
        const running = this.#running.get(message.id);
        this.#running.delete(message.id);
        running?.resolve({
          stdout: running.stdout,
          ...message.report,
          ...(message.report.end.kind === 'ANSWERED' && {
            release: (reusable) => this.#send({ type: 'RELEASE', id: message.id, reusable }),
          }),
        });
        break;
      }
    }
  }

  #handleExit(status: string): SpawnerLostError {
    const error = new SpawnerLostError(`the helper spawner process exited (${status})`);
    this.#gone = error;
    for (const pid of this.#groups) killGroup(pid, false);
    this.#groups.clear();
    for (const { reject } of this.#running.values()) reject(error);
    this.#running.clear();
    return error;
  }
}

/** The spawner's allocations are short-lived, so a small young generation saves about 20 MB. */
const smallHeap = ['--max-semi-space-size=1'];

function launch(env: Readonly<Record<string, string>>): ChildProcess {
  // The service's NODE_OPTIONS, such as instrumentation, would only increase the spawner's memory.
  const { NODE_OPTIONS: _, ...rest } = env;
  return spawn(process.execPath, [...smallHeap, modulePath(import.meta.url, './main')], {
    env: rest,
    stdio: ['ignore', 'ignore', 'inherit', 'pipe'],
  });
}

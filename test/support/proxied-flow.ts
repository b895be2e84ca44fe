// One direction of a proxied connection. Forwards chunks in order, delays them or discards them.

import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../shared/async/clock.ts';

export interface FlowOptions {
  readonly clock: Clock;
  readonly delayMs: () => number;
  readonly passed: (bytes: number) => void;
  readonly swallowed: (bytes: number) => void;
}

/** Data, or the end of the stream. */
type Chunk = Buffer | 'END';

/** The sender is paused while more than this is buffered. */
const maxBufferedBytes = 1 << 20;

export class Flow {
  readonly #from: Socket;
  readonly #to: Socket | undefined;
  readonly #options: FlowOptions;
  readonly #waiting: { readonly chunk: Chunk; readonly dueAt: number }[] = [];
  #waitingBytes = 0;
  #timer: Timer | undefined;
  #discarding: boolean;
  #ended = false;

  /** @param to if undefined, all data is discarded */
  constructor(from: Socket, to: Socket | undefined, options: FlowOptions) {
    this.#from = from;
    this.#to = to;
    this.#options = options;
    this.#discarding = to === undefined;
    from.on('data', (bytes: Buffer) => this.#receive(bytes));
    from.on('end', () => this.#receive('END'));
    to?.on('drain', () => this.#resumeIfDrained());
  }

  /** Whether the sender has ended the stream. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Discards buffered and future data. */
  swallow(): void {
    this.#discarding = true;
    this.#options.swallowed(this.#waitingBytes);
    this.#clearBuffer();
    this.#from.resume();
  }

  /** Stops forwarding because the receiver has closed. */
  stop(): void {
    this.#clearBuffer();
    this.#discarding = true;
    this.#from.resume();
  }

  /** Resets the receiver because the sender has closed, unless this flow is discarding data. */
  abort(): void {
    if (this.#discarding) return;
    this.#clearBuffer();
    this.#to?.resetAndDestroy();
  }

  #receive(chunk: Chunk): void {
    if (this.#discarding) {
      if (chunk !== 'END') this.#options.swallowed(chunk.length);
      return;
    }
    if (chunk === 'END') this.#ended = true;
    const delayMs = this.#options.delayMs();
    if (delayMs <= 0 && this.#waiting.length === 0) {
      this.#forward(chunk);
    } else {
      const dueAt = this.#options.clock.monotonic() + delayMs;
      this.#waiting.push({ chunk, dueAt: Math.max(dueAt, this.#waiting.at(-1)?.dueAt ?? 0) });
      this.#waitingBytes += chunk === 'END' ? 0 : chunk.length;
      this.#timer ??= this.#scheduleNext();
    }
    if (this.#isFull) this.#from.pause();
  }

  #forward(chunk: Chunk): void {
    if (chunk === 'END') {
      this.#to?.end();
      return;
    }
    this.#options.passed(chunk.length);
    this.#to?.write(chunk);
  }

  #scheduleNext(): Timer | undefined {
    const [next] = this.#waiting;
    if (next === undefined) return undefined;
    const { clock } = this.#options;
    return clock.setTimer(next.dueAt - clock.monotonic(), () => this.#forwardDue());
  }

  #forwardDue(): void {
    const now = this.#options.clock.monotonic();
    for (let next = this.#waiting[0]; next !== undefined && next.dueAt <= now; next = this.#waiting[0]) {
      this.#waiting.shift();
      this.#waitingBytes -= next.chunk === 'END' ? 0 : next.chunk.length;
      this.#forward(next.chunk);
    }
    this.#timer = this.#scheduleNext();
    this.#resumeIfDrained();
  }

  get #isFull(): boolean {
    return this.#waitingBytes + (this.#to?.writableLength ?? 0) > maxBufferedBytes;
  }

  #resumeIfDrained(): void {
    if (!this.#isFull) this.#from.resume();
  }

  #clearBuffer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
  }
}

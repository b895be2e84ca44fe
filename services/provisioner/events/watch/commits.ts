// What of the log is told to those who wait for it to go on, and when: a single event at once where little happens, and
// where much does a full message as soon as there is one, for each message to each of many has its price.

import type { Clock, Timer } from '../../../../shared/clock.js';
import { Waiters } from '../../../../shared/replay-log/waiters.js';
import type { Waiting } from '../../../../shared/waiting.js';
import type { EventLogReader } from './log-reader.js';
import { mostEvents } from './passage.js';

/** Bounds of the time that what fills no message waits for more, and what each who waits adds to it: milliseconds. */
const pace = { least: 100, most: 500, each: 5 } as const;

/** The same for what is late already: it has waited for its commit, which takes long on a busy machine. */
const hurried = { ...pace, each: 1.25 } as const;

/** An event is late so long after it happened: milliseconds. */
const lateMs = 350;

type Pace = Readonly<Record<keyof typeof pace, number>>;

/**
 * A message with all that happened in a while costs little more than one with a part of it: the more who are told, the
 * more goes into each.
 *
 * @returns milliseconds from one telling of so many to the next, where no message is full and no event late before
 */
export function paceMs(waiting: number): number {
  return spanMs(waiting, pace);
}

function spanMs(waiting: number, { least, most, each }: Pace): number {
  return waiting === 0 ? 0 : Math.min(Math.max(least, each * waiting), most);
}

/** One for all watches of a log. */
export class Commits {
  readonly #log: EventLogReader;
  readonly #clock: Clock;
  /** Woken at once: whoever tells them has nothing else to do, and the loop may be slow to come round. */
  readonly #waiters = new Waiters((wake) => wake());
  readonly #off: () => void;
  #told: number;
  #toldAt = Number.NEGATIVE_INFINITY;
  #toldTo = 0;
  /** Nothing that is untold happened before it: monotonic milliseconds. */
  #untoldSince = 0;
  /** Runs while something is untold. */
  #timer: Timer | undefined;

  constructor(log: EventLogReader, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
    this.#told = log.last;
    this.#off = log.onCommitted((since = clock.monotonic()) => {
      if (this.#timer === undefined) this.#untoldSince = since;
      this.#tell(since);
    });
  }

  /** Number of the last event that may be told. What was committed after it waits for more. */
  get told(): number {
    return this.#told;
  }

  /**
   * Resolves when more may be told than before, or the waiting is ended.
   *
   * @throws the signal's reason once it is aborted
   */
  async next(waiting: Waiting): Promise<void> {
    try {
      await waiting.begin(() => this.#waiters.add(waiting.end));
    } finally {
      this.#waiters.remove(waiting.end);
    }
  }

  close(): void {
    this.#off();
    this.#timer?.cancel();
  }

  /** @param since when the newest commit's oldest event happened */
  #tell(since: number): void {
    const untold = this.#log.last - this.#told;
    if (untold <= 0) return;
    if (this.#waitMs() <= 0) this.#tellOf(untold, this.#waiters.size);
    else if (untold >= mostEvents) this.#tellOf(untold - (untold % mostEvents), this.#keepingUp);
    if (untold >= mostEvents) this.#untoldSince = since;
    if (this.#told < this.#log.last) this.#lookAgain();
  }

  /** @param to how many keep up */
  #tellOf(events: number, to: number): void {
    this.#told += events;
    this.#toldAt = this.#clock.monotonic();
    this.#toldTo = to;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#waiters.wake();
  }

  #lookAgain(): void {
    this.#timer ??= this.#clock.setTimer(this.#waitMs(), () => {
      this.#timer = undefined;
      this.#tell(this.#untoldSince);
    });
  }

  /** How long what fills no message waits yet: milliseconds. */
  #waitMs(): number {
    const usual = this.#toldAt + paceMs(this.#keepingUp);
    const late = Math.max(this.#untoldSince + lateMs, this.#toldAt + spanMs(this.#keepingUp, hurried));
    return Math.min(usual, late) - this.#clock.monotonic();
  }

  /** Those who were told last may be at it still: they count as waiting. */
  get #keepingUp(): number {
    return Math.max(this.#waiters.size, this.#toldTo);
  }
}

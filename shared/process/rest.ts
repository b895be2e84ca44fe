// Gives memory back once a service comes to rest after much work. V8 does so by itself, but in small portions and a few
// times only: after a fleet a third of the heap and more stays behind, in pages that are not quite empty.

import { getHeapStatistics } from 'node:v8';
import type { Clock } from '../clock.js';
import type { Logger } from '../logger.js';
import { loopUse } from './loop-use.js';

const lookEveryMs = 20_000;

/** Shares of the time between two looks in which the process did something. */
const workingShare = 0.1;
const restingShare = 0.03;

/**
 * What is kept of nodes shrinks for a long time after the work, and V8 collects nothing in a process that is idle.
 * So it is done again so many looks after the work: 2 minutes, and ever more seldom from there.
 */
const laterLooks = [6, 36, 72, 144, 288, 576];

/**
 * What a service must have forgotten since the last collection for another to be worth it, and how long ago that must be:
 * 5 minutes, for peers can make it remember and forget.
 */
const muchForgotten = { share: 0.25, records: 1_000, looks: 15 } as const;

/** A collection that makes the heap smaller by less than this share was the last one. */
const worthwhileShare = 0.05;

/**
 * Nothing else runs while the heap is collected: for some 3 ms for each MiB in use, and 10 on a slow machine. Larger heaps are
 * left to V8.
 */
const largestUsedBytes = 160 * 1024 * 1024;

/** A heap, and how busy its process was since that was last asked: 0 to 1. */
export interface WorkingHeap {
  busyShare(): number;
  /** What is in use, and what was and is not collected yet. */
  readonly usedBytes: number;
  /** What the heap takes of the machine's memory. */
  readonly sizeBytes: number;
  collect(): Promise<void>;
}

export class Rest {
  readonly #heap: WorkingHeap;
  readonly #remembered: () => number;
  /** Since the last collection. */
  #mostRemembered = 0;
  #looksSinceCollection = Number.POSITIVE_INFINITY;
  /** There was work, or time to forget, since the heap was last as small as it gets. */
  #isDue = false;
  #looksSinceWork = Number.POSITIVE_INFINITY;

  /** @param remembered how many records of nodes the service keeps */
  constructor(heap: WorkingHeap, remembered: () => number) {
    this.#heap = heap;
    this.#remembered = remembered;
  }

  /**
   * To be called now and then: collects where there was much to do or much was forgotten, and there is nothing to do now.
   *
   * @throws what collecting does
   */
  async look(): Promise<void> {
    const heap = this.#heap;
    const share = heap.busyShare();
    this.#looksSinceWork = share > workingShare ? 0 : this.#looksSinceWork + 1;
    if (share > workingShare || laterLooks.includes(this.#looksSinceWork)) this.#isDue = true;
    this.#looksSinceCollection += 1;
    this.#mostRemembered = Math.max(this.#mostRemembered, this.#remembered());
    if (this.#hasForgottenMuch) this.#isDue = true;
    if (!this.#isDue || share > restingShare || heap.usedBytes > largestUsedBytes) return;
    const before = heap.sizeBytes;
    await heap.collect();
    this.#mostRemembered = this.#remembered();
    this.#looksSinceCollection = 0;
    this.#isDue = heap.sizeBytes < before * (1 - worthwhileShare);
    // To collect is no work after which there is something to give back.
    heap.busyShare();
  }

  get #hasForgottenMuch(): boolean {
    const { share, records, looks } = muchForgotten;
    const forgotten = this.#mostRemembered - this.#remembered();
    return (
      this.#looksSinceCollection >= looks && forgotten >= Math.max(records, share * this.#mostRemembered)
    );
  }
}

/**
 * Looks after the heap of this process for as long as it lives.
 *
 * @param remembered how many records of nodes the service keeps
 */
export function giveBackAtRest(clock: Clock, log: Logger, remembered: () => number): void {
  const rest = new Rest(heapOfProcess(), remembered);
  const giveUp = (error: unknown) => log.warn({ err: error }, 'memory is not given back at rest');
  const lookAgain = () => clock.setTimer(lookEveryMs, () => void rest.look().then(lookAgain, giveUp));
  lookAgain();
}

function heapOfProcess(): WorkingHeap {
  const use = loopUse();
  return {
    busyShare: () => use().share,
    get usedBytes() {
      return getHeapStatistics().used_heap_size;
    },
    get sizeBytes() {
      return getHeapStatistics().total_heap_size;
    },
    collect: collectHeap,
  };
}

/** As a debugger has it done: what a program can ask for without one leaves the pages as they are. */
async function collectHeap(): Promise<void> {
  // A Node.js that was built without it runs services, too.
  const { Session } = await import('node:inspector');
  const session = new Session();
  session.connect();
  const error = await new Promise((resolve) => session.post('HeapProfiler.collectGarbage', resolve));
  session.disconnect();
  if (error !== null) throw error;
}

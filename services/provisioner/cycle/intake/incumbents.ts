// Checks whether the node that owns an identity (the incumbent) is still alive before another boot takes over its
// host. Runs one check per node at a time, with a limit on concurrent checks.

import type { Clock, Timer } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { SightedNode } from '../../model/node-event.ts';
import { LinkedList } from '../queue/linked-list.ts';

/** Resolves to true if the node still answers with the same boot and its pinned certificate. */
export type LivenessCheck = (node: SightedNode) => Promise<boolean>;

const defaultConcurrency = 64;

/** The default report interval. A node that fails two checks this far apart has not merely stalled. */
const recheckDelayMs = 10_000;

interface PendingCheck {
  readonly node: SightedNode;
  readonly onResult: (alive: boolean) => void;
  /** Whether a failure is checked again before it counts. */
  readonly recheck: boolean;
}

export class Incumbents {
  readonly #isAlive: LivenessCheck;
  readonly #concurrency: number;
  /** Nodes whose check is running or waiting. */
  readonly #inProgress = new Set<Identity>();
  readonly #waiting = new LinkedList<PendingCheck>();
  readonly #clock: Clock;
  readonly #timers = new Set<Timer>();
  #active = 0;

  constructor(isAlive: LivenessCheck, clock: Clock, concurrency = defaultConcurrency) {
    this.#clock = clock;
    this.#isAlive = isAlive;
    this.#concurrency = concurrency;
  }

  /**
   * Starts a check. Does nothing if one is in progress for this node; the newcomer's next sighting retries.
   *
   * @param recheck requires two failures, for a newcomer that cannot be a reboot at the node's own address
   */
  check(node: SightedNode, onResult: (alive: boolean) => void, recheck = false): void {
    if (this.#inProgress.has(node.identity)) return;
    this.#inProgress.add(node.identity);
    this.#start({ node, onResult, recheck });
  }

  /** Cancels the second checks that have not started. */
  stop(): void {
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
  }

  #start(pending: PendingCheck): void {
    if (this.#active < this.#concurrency) void this.#run(pending);
    else this.#waiting.push(pending);
  }

  async #run({ node, onResult, recheck }: PendingCheck): Promise<void> {
    this.#active += 1;
    const alive = await this.#isAlive(node).catch(() => false);
    this.#active -= 1;
    if (alive || !recheck) {
      this.#inProgress.delete(node.identity);
      onResult(alive);
    } else {
      const timer = this.#clock.setTimer(recheckDelayMs, () => {
        this.#timers.delete(timer);
        this.#start({ node, onResult, recheck: false });
      });
      this.#timers.add(timer);
    }
    const next = this.#waiting.shift();
    if (next !== undefined) void this.#run(next);
  }
}

// Checks whether the node that owns an identity (the incumbent) is still alive before another boot takes over its
// host. Runs one check per node at a time, with a limit on concurrent checks.

import type { Identity } from '../../../shared/model/identity.js';
import type { SightedNode } from '../model/node-event.js';
import { LinkedList } from './linked-list.js';

/** Resolves to true if the node still answers with the same boot and its pinned certificate. */
export type LivenessCheck = (node: SightedNode) => Promise<boolean>;

const defaultConcurrency = 64;

interface PendingCheck {
  readonly node: SightedNode;
  readonly onResult: (alive: boolean) => void;
}

export class Incumbents {
  readonly #isAlive: LivenessCheck;
  readonly #concurrency: number;
  /** Nodes whose check is running or waiting. */
  readonly #inProgress = new Set<Identity>();
  readonly #waiting = new LinkedList<PendingCheck>();
  #active = 0;

  constructor(isAlive: LivenessCheck, concurrency = defaultConcurrency) {
    this.#isAlive = isAlive;
    this.#concurrency = concurrency;
  }

  /** Starts a check. Does nothing if one is in progress for this node; the newcomer's next sighting retries. */
  check(node: SightedNode, onResult: (alive: boolean) => void): void {
    if (this.#inProgress.has(node.identity)) return;
    this.#inProgress.add(node.identity);
    const pending = { node, onResult };
    if (this.#active < this.#concurrency) void this.#run(pending);
    else this.#waiting.push(pending);
  }

  async #run({ node, onResult }: PendingCheck): Promise<void> {
    this.#active += 1;
    const alive = await this.#isAlive(node).catch(() => false);
    this.#active -= 1;
    this.#inProgress.delete(node.identity);
    onResult(alive);
    const next = this.#waiting.shift();
    if (next !== undefined) void this.#run(next);
  }
}

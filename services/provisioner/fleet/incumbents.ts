// Asks incumbents whether they are still there, before a newcomer that another discovery service names
// takes over their record (design, section 5). One question at a time per node, some nodes at once.

import type { Identity } from '../../../shared/model/identity.js';
import type { SightedNode } from '../model/node-event.js';
import { LinkedList } from './linked-list.js';

/** Whether a node still answers with its boot, on its pinned certificate. */
export type LivenessCheck = (node: SightedNode) => Promise<boolean>;

const defaultConcurrency = 64;

interface PendingCheck {
  readonly node: SightedNode;
  readonly onResult: (alive: boolean) => void;
}

export class Incumbents {
  readonly #isAlive: LivenessCheck;
  readonly #concurrency: number;
  /** Nodes that are being asked or wait to be. */
  readonly #inProgress = new Set<Identity>();
  readonly #waiting = new LinkedList<PendingCheck>();
  #active = 0;

  constructor(isAlive: LivenessCheck, concurrency = defaultConcurrency) {
    this.#isAlive = isAlive;
    this.#concurrency = concurrency;
  }

  /** Asks, unless a question to this node is open already; then the newcomer's next sighting asks again. */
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

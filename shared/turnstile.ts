// Lets a few pass in each turn of the event loop, so that turns stay short however many come at once. It counts, where
// turns.ts measures time: asynchronous work cannot be timed.

import type { Defer } from './turns.js';

/** One for all who do the same kind of work. */
export class Turnstile {
  readonly #perTurn: number;
  readonly #defer: Defer;
  readonly #waiting: (() => void)[] = [];
  #passed = 0;

  /** @param perTurn at least 1 */
  constructor(perTurn: number, defer: Defer = setImmediate) {
    this.#perTurn = perTurn;
    this.#defer = defer;
  }

  /** Resolves in this turn where it has room, and else in a later one: first come, first served. */
  pass(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#passed < this.#perTurn) this.#letPass(resolve);
      else this.#waiting.push(resolve);
    });
  }

  #letPass(go: () => void): void {
    this.#passed += 1;
    if (this.#passed === 1) this.#defer(() => this.#nextTurn());
    go();
  }

  #nextTurn(): void {
    this.#passed = 0;
    for (const go of this.#waiting.splice(0, this.#perTurn)) this.#letPass(go);
  }
}

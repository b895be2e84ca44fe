// Limits the concurrent calls to one method, and keeps part of the limit free for clients that have few calls.

/** A client with fewer calls than this may use the reserve. */
const smallClientCalls = 10;

const reservedShare = 0.25;

export class CallCounter {
  readonly #maxCalls: number;
  readonly #byClient = new Map<string, number>();
  #total = 0;

  constructor(maxCalls: number) {
    this.#maxCalls = maxCalls;
  }

  /**
   * Counts a call, unless it exceeds the limit.
   *
   * @returns why the call is refused, or undefined if it was counted
   */
  acquire(client: string): string | undefined {
    const own = this.#byClient.get(client) ?? 0;
    if (this.#total >= this.#maxCalls) return `the limit of ${this.#maxCalls} open calls is reached`;
    if (own >= smallClientCalls && this.#total >= this.#maxCalls * (1 - reservedShare)) {
      return `this client has ${own} open calls, and the rest of the limit of ${this.#maxCalls} is reserved for others`;
    }
    this.#byClient.set(client, own + 1);
    this.#total++;
    return undefined;
  }

  release(client: string): void {
    const own = this.#byClient.get(client) ?? 0;
    if (own > 1) this.#byClient.set(client, own - 1);
    else this.#byClient.delete(client);
    this.#total--;
  }
}

// A FIFO counting semaphore. With one permit, it is a mutex.

interface Waiter {
  readonly grant: () => void;
}

export class Semaphore {
  readonly #permits: number;
  #available: number;
  // A Set keeps insertion order and lets an aborted waiter be removed from the middle.
  readonly #waiters = new Set<Waiter>();
  // Reused, because a new iterator would rescan the deleted entries and make draining a long queue quadratic.
  readonly #queue = this.#waiters.values();

  constructor(permits: number) {
    this.#permits = permits;
    this.#available = permits;
  }

  /** The number of permits in use. */
  get held(): number {
    return this.#permits - this.#available;
  }

  /** The number of callers that are waiting for a permit. */
  get waiting(): number {
    return this.#waiters.size;
  }

  /**
   * Waits for a permit.
   *
   * @returns an idempotent function that releases the permit
   * @throws the signal's reason if it is aborted before the permit is granted
   */
  async acquire(signal?: AbortSignal): Promise<() => void> {
    signal?.throwIfAborted();
    if (this.#available > 0) this.#available--;
    else await this.#wait(signal);
    let held = true;
    return () => {
      if (!held) return;
      held = false;
      this.#release();
    };
  }

  /** Runs `work` while holding a permit. */
  async use<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const release = await this.acquire(signal);
    try {
      return await work();
    } finally {
      release();
    }
  }

  #wait(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        this.#waiters.delete(waiter);
        reject(signal?.reason);
      };
      const waiter: Waiter = {
        grant: () => {
          signal?.removeEventListener('abort', onAbort);
          resolve();
        },
      };
      this.#waiters.add(waiter);
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  }

  #release(): void {
    // An iterator that reaches the end stays finished, so it is advanced only if there is a waiter.
    const next = this.#waiters.size > 0 ? this.#queue.next().value : undefined;
    if (next === undefined) {
      this.#available++;
      return;
    }
    this.#waiters.delete(next);
    next.grant();
  }
}

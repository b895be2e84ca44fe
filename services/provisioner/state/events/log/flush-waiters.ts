// Tracks callers that wait for buffered events to be committed.

import { StoreError } from '../../store/log-store.ts';

interface Waiter {
  readonly until: number;
  readonly resolve: () => void;
  readonly reject: (error: StoreError) => void;
}

export class FlushWaiters {
  #waiters: Waiter[] = [];

  /** Resolves once {@link committed} is called with `until` or more. */
  wait(until: number): Promise<void> {
    return new Promise((resolve, reject) => this.#waiters.push({ until, resolve, reject }));
  }

  committed(reached: number): void {
    for (const { until, resolve } of this.#waiters) if (until <= reached) resolve();
    this.#waiters = this.#waiters.filter(({ until }) => until > reached);
  }

  failed(why: string): void {
    for (const { reject } of this.#waiters.splice(0)) reject(new StoreError(why));
  }
}

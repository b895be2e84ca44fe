// Remembers the members whose calls have timed out, so that one that hangs does not delay every page of a list.

import { status } from '@grpc/grpc-js';
import type { Clock } from '../../../../shared/async/clock.ts';
import { TtlCache } from '../../../../shared/async/ttl-cache.ts';
import { RpcError } from '../../../../shared/grpc/errors.ts';

export class SlowMembers {
  readonly #names: TtlCache<string, true>;

  constructor(clock: Clock) {
    this.#names = new TtlCache(clock, { maxEntries: 1_000, ttlMs: 30_000 });
  }

  has(name: string): boolean {
    return this.#names.get(name) === true;
  }

  noteAnswer(name: string): void {
    this.#names.delete(name);
  }

  noteFailure(name: string, error: unknown): void {
    if (error instanceof RpcError && error.code === status.DEADLINE_EXCEEDED) this.#names.set(name, true);
  }
}

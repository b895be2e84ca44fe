// Resolves receivers' host names so that an unresponsive DNS server delays nothing else. The system resolver blocks
// one of the few threads that all lookups share, and cannot be cancelled.

import type { LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { systemLookup } from '../../../../shared/net/lookup.ts';

/** All webhooks share one instance, which runs one lookup at a time and keeps each name's last answer. */
export class ReceiverResolver {
  readonly #lookup: typeof systemLookup;
  readonly #answers = new Map<string, readonly string[]>();
  readonly #pending = new Map<string, Promise<readonly string[]>>();
  #queue: Promise<unknown> = Promise.resolve();

  constructor(lookup: typeof systemLookup) {
    this.#lookup = lookup;
  }

  /** Returns the last answer at once if there is one, and refreshes it for the next connection. */
  async resolve(host: string): Promise<readonly string[]> {
    const refreshed = this.#pending.get(host) ?? this.#refresh(host);
    return this.#answers.get(host) ?? refreshed;
  }

  /** The `lookup` option for sockets. */
  readonly lookup: LookupFunction = (host, { all }, callback) => {
    this.resolve(host).then(
      (found) => {
        const addresses = found.map((address): LookupAddress => ({ address, family: isIP(address) }));
        callback(null, all ? addresses : (found[0] ?? ''), addresses[0]?.family);
      },
      (error: NodeJS.ErrnoException) => callback(error, []),
    );
  };

  #refresh(host: string): Promise<readonly string[]> {
    const pending = this.#queue.then(() => this.#lookup(host));
    this.#pending.set(host, pending);
    this.#queue = pending
      .then(
        (found) => this.#answers.set(host, found),
        // A name that was removed must not keep its address, which may now belong to another machine.
        (error: NodeJS.ErrnoException) => error.code === 'ENOTFOUND' && this.#answers.delete(host),
      )
      .then(() => this.#pending.delete(host));
    return pending;
  }
}

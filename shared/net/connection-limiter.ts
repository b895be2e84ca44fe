// Limits the number of a listener's connections and the memory that their calls hold. Anonymous and
// authenticated peers have separate quotas, so that the former cannot displace the latter.

import type { Socket } from 'node:net';

/** The part of a socket that the limiter uses. */
interface Connection {
  once(event: 'close', listener: () => void): unknown;
  destroy(): unknown;
}

/** The limits for one class of peers. */
export interface Quota {
  readonly connections: number;
  /** The total that open calls may hold. */
  readonly bytes: number;
}

export interface Quotas {
  readonly anonymous: Quota;
  readonly authenticated: Quota;
}

/** Accounts for the memory of one connection. */
export interface MemoryAccount {
  /**
   * Adds bytes, or releases them if the number is negative.
   *
   * @returns false if the connection is closed, possibly because of this charge
   */
  charge(bytes: number): boolean;
}

/** The addresses that uniquely identify a connection on a listener. */
export type Endpoints = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress'>;

/** Called for each connection that is closed to keep a quota. */
export type OnEvict = (source: string, peers: keyof Quotas, exceeded: keyof Quota) => void;

interface Entry {
  readonly key: string;
  readonly socket: Connection;
  readonly source: string;
  peers: keyof Quotas;
  bytes: number;
}

export class ConnectionLimiter {
  readonly #quotas: Quotas;
  readonly #onEvict: OnEvict;
  readonly #byKey = new Map<string, Entry>();
  /** Entries are ordered oldest first. */
  readonly #pools = {
    anonymous: { entries: new Set<Entry>(), bytes: 0 },
    authenticated: { entries: new Set<Entry>(), bytes: 0 },
  };

  constructor(quotas: Quotas, onEvict: OnEvict = () => {}) {
    this.#quotas = quotas;
    this.#onEvict = onEvict;
  }

  /** Tracks a new connection as anonymous. */
  add(socket: Endpoints & Connection): void {
    const source = socket.remoteAddress ?? '';
    const entry: Entry = { key: keyOf(socket), socket, source, peers: 'anonymous', bytes: 0 };
    socket.once('close', () => this.#remove(entry));
    this.#insert(entry);
  }

  /** Moves a connection to the quota for authenticated peers. */
  markAuthenticated(socket: Endpoints): void {
    const entry = this.#byKey.get(keyOf(socket));
    if (entry?.peers !== 'anonymous') return;
    this.#remove(entry);
    entry.peers = 'authenticated';
    this.#insert(entry);
  }

  accountOf(socket: Endpoints): MemoryAccount {
    const entry = this.#byKey.get(keyOf(socket));
    return { charge: (bytes) => entry !== undefined && this.#charge(entry, bytes) };
  }

  #charge(entry: Entry, bytes: number): boolean {
    const pool = this.#pools[entry.peers];
    if (!pool.entries.has(entry)) return false;
    entry.bytes += bytes;
    pool.bytes += bytes;
    this.#enforce(entry.peers);
    return pool.entries.has(entry);
  }

  #insert(entry: Entry): void {
    const pool = this.#pools[entry.peers];
    this.#byKey.set(entry.key, entry);
    pool.entries.add(entry);
    pool.bytes += entry.bytes;
    this.#enforce(entry.peers);
  }

  #remove(entry: Entry): void {
    const pool = this.#pools[entry.peers];
    if (pool.entries.delete(entry)) pool.bytes -= entry.bytes;
    if (this.#byKey.get(entry.key) === entry) this.#byKey.delete(entry.key);
  }

  /** Evicts instead of refusing newcomers, so that a peer cannot lock others out by filling the quota. */
  #enforce(peers: keyof Quotas): void {
    const pool = this.#pools[peers];
    const quota = this.#quotas[peers];
    while (pool.entries.size > quota.connections || pool.bytes > quota.bytes) {
      const exceeded = pool.bytes > quota.bytes ? 'bytes' : 'connections';
      const victim = heaviest(pool.entries, exceeded === 'bytes' ? ({ bytes }) => bytes : () => 1);
      if (victim === undefined) return;
      this.#remove(victim);
      victim.socket.destroy();
      this.#onEvict(victim.source, peers, exceeded);
    }
  }
}

/** Returns the heaviest connection of the heaviest source. A tie goes to the oldest. */
function heaviest(entries: ReadonlySet<Entry>, weightOf: (entry: Entry) => number): Entry | undefined {
  const totals = new Map<string, number>();
  let maxTotal = 0;
  for (const entry of entries) {
    const total = (totals.get(entry.source) ?? 0) + weightOf(entry);
    totals.set(entry.source, total);
    maxTotal = Math.max(maxTotal, total);
  }
  let found: Entry | undefined;
  for (const entry of entries) {
    if (totals.get(entry.source) !== maxTotal) continue;
    if (found === undefined || weightOf(entry) > weightOf(found)) found = entry;
  }
  return found;
}

function keyOf({ remoteAddress, remotePort, localAddress }: Endpoints): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

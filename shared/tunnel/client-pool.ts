// Spreads long-lived streams to one address over as many connections as they need. Servers limit the streams per
// connection, and a stream above that limit would wait without an error.

import type { Clock, Timer } from '../async/clock.ts';

export interface ClientPoolOptions<Client> {
  /** Creates a client with a connection of its own. */
  readonly connect: () => Client;
  readonly streamsPerConnection: number;
  /** How long a connection without streams stays open. */
  readonly lingerMs: number;
  readonly clock: Clock;
}

export interface PooledClient<Client> {
  readonly client: Client;
  /**
   * Call it once, when the stream has ended.
   *
   * @param failed true to stop using the connection, so that the next stream does not wait for its backoff
   */
  release(failed: boolean): void;
}

interface Connection<Client> {
  readonly client: Client;
  streams: number;
  retired: boolean;
  idleTimer?: Timer;
}

export class ClientPool<Client extends { close(): void }> {
  readonly #options: ClientPoolOptions<Client>;
  /** The connections that can take another stream. */
  readonly #available = new Set<Connection<Client>>();
  #closed = false;

  constructor(options: ClientPoolOptions<Client>) {
    this.#options = options;
  }

  /** Returns a client for one stream. */
  acquire(): PooledClient<Client> {
    const { connect, streamsPerConnection } = this.#options;
    const [existing] = this.#available;
    const connection = existing ?? { client: connect(), streams: 0, retired: false };
    connection.idleTimer?.cancel();
    if (++connection.streams < streamsPerConnection) this.#available.add(connection);
    else this.#available.delete(connection);
    return { client: connection.client, release: (failed) => this.#release(connection, failed) };
  }

  /** Closes idle connections now, and the others when their last stream ends. */
  close(): void {
    this.#closed = true;
    for (const connection of this.#available) if (connection.streams === 0) this.#close(connection);
  }

  #release(connection: Connection<Client>, failed: boolean): void {
    const { lingerMs, clock } = this.#options;
    connection.retired ||= failed || this.#closed;
    if (connection.retired) this.#available.delete(connection);
    else this.#available.add(connection);
    if (--connection.streams > 0) return;
    if (connection.retired || lingerMs === 0) this.#close(connection);
    else connection.idleTimer = clock.setTimer(lingerMs, () => this.#close(connection));
  }

  #close(connection: Connection<Client>): void {
    connection.idleTimer?.cancel();
    this.#available.delete(connection);
    connection.client.close();
  }
}

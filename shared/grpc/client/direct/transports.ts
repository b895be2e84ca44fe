// The transports of grpc-js to one address, one after the other. What goes over them is exchange.ts's matter.

import type { ChannelCredentials, ChannelOptions } from '@grpc/grpc-js';
import { Http2SubchannelConnector, type Transport } from '@grpc/grpc-js/build/src/transport.js';
import { type HostPort, parseHostPort } from '../../../net/addresses.js';

export class Transports {
  readonly #address: HostPort;
  readonly #secure: ReturnType<ChannelCredentials['_createSecureConnector']>;
  readonly #connector: Http2SubchannelConnector;
  #options: ChannelOptions;
  /** Undefined where there is none that takes calls, and none is being made. */
  #current: Promise<Transport> | undefined;
  #giveUp: () => void = () => {};
  #failure = '';
  #closed = false;

  /** @throws AddressError where the address is no host and port */
  constructor(address: string, credentials: ChannelCredentials, options: ChannelOptions) {
    const target = { scheme: 'dns', path: address };
    this.#address = parseHostPort(address);
    this.#options = options;
    this.#secure = credentials._createSecureConnector(target, options);
    this.#connector = new Http2SubchannelConnector(target);
  }

  /** Why the last attempt to connect that has ended failed; empty where it did not. */
  get failure(): string {
    return this.#failure;
  }

  /**
   * Connects where there is no connection, at once: pauses between tries are the caller's matter.
   *
   * @returns a promise of a transport whose peer has spoken HTTP/2. It rejects with an Error that tells the cause alone
   */
  current(): Promise<Transport> {
    if (this.#closed) return Promise.reject(closedEarly());
    this.#current ??= new Promise((resolve, reject) => {
      this.#giveUp = () => reject(closedEarly());
      this.#connect().then(resolve, reject);
    });
    return this.#current;
  }

  /** Whoever waits for a transport is told at once that there is none. */
  close(): void {
    this.#closed = true;
    this.#giveUp();
    this.#connector.shutdown();
    this.#secure.destroy();
  }

  async #connect(): Promise<Transport> {
    try {
      const transport = await this.#connector.connect(this.#address, this.#secure, this.#options);
      this.#failure = '';
      this.#giveUp = () => transport.shutdown();
      if (this.#closed) transport.shutdown();
      // Also told of a GOAWAY, after which calls that are under way go on to their end.
      transport.addDisconnectListener((tooManyPings) => {
        this.#current = undefined;
        if (tooManyPings) this.#options = pingingHalfAsOften(this.#options);
        transport.shutdown();
      });
      return transport;
    } catch (cause) {
      this.#current = undefined;
      // grpc-js also rejects with texts.
      this.#failure = cause instanceof Error ? cause.message : String(cause);
      throw new Error(this.#failure, { cause });
    }
  }
}

function closedEarly(): Error {
  return new Error('the connection was closed before the call began');
}

/** As a channel does for a peer that has sent it away for its pings (gRFC A8). */
function pingingHalfAsOften(options: ChannelOptions): ChannelOptions {
  const timeMs = options['grpc.keepalive_time_ms'];
  return timeMs === undefined ? options : { ...options, 'grpc.keepalive_time_ms': 2 * timeMs };
}

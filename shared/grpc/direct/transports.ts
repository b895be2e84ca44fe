// The transports of grpc-js to one address, one after the other. What goes over them is exchange.ts's matter.

import type { ChannelCredentials, ChannelOptions } from '@grpc/grpc-js';
import { Http2SubchannelConnector, type Transport } from '@grpc/grpc-js/build/src/transport.js';
import { type HostPort, parseHostPort } from '../../net/addresses.js';

export class Transports {
  readonly #address: HostPort;
  readonly #options: ChannelOptions;
  readonly #secure: ReturnType<ChannelCredentials['_createSecureConnector']>;
  readonly #connector: Http2SubchannelConnector;
  /** Undefined where there is none that takes calls, and none is being made. */
  #current: Promise<Transport> | undefined;
  #giveUp: () => void = () => {};
  #closed = false;

  /** @throws AddressError where the address is no host and port */
  constructor(address: string, credentials: ChannelCredentials, options: ChannelOptions) {
    const target = { scheme: 'dns', path: address };
    this.#address = parseHostPort(address);
    this.#options = options;
    this.#secure = credentials._createSecureConnector(target, options);
    this.#connector = new Http2SubchannelConnector(target);
  }

  /**
   * Connects where there is no connection, at once: pauses between tries are the caller's matter.
   *
   * @returns a promise of a transport whose peer has spoken HTTP/2. It rejects with an Error or, as grpc-js has it, with a text
   */
  current(): Promise<Transport> {
    if (this.#closed) return Promise.reject(closed);
    this.#current ??= new Promise((resolve, reject) => {
      this.#giveUp = () => reject(closed);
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
      this.#giveUp = () => transport.shutdown();
      if (this.#closed) transport.shutdown();
      // Also told of a GOAWAY, after which calls that are under way go on to their end.
      transport.addDisconnectListener(() => {
        this.#current = undefined;
        transport.shutdown();
      });
      return transport;
    } catch (error) {
      this.#current = undefined;
      throw error;
    }
  }
}

const closed = 'the connection was closed before the call began';

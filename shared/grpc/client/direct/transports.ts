// Manages the grpc-js transport to one address, and replaces it after a disconnect.

import type { Socket } from 'node:net';
import type { ChannelCredentials, ChannelOptions } from '@grpc/grpc-js';
import { Http2SubchannelConnector, type Transport } from '@grpc/grpc-js/build/src/transport.js';
import { messageOf } from '../../../errors.ts';
import { type HostPort, parseHostPort } from '../../../net/addresses.ts';

/** Replaces the TCP connection with another byte stream. The signal is aborted when the transport is closed. */
export type OpenSocket = (signal: AbortSignal) => Promise<Socket>;

export class Transports {
  readonly #address: HostPort;
  readonly #secureConnector: ReturnType<ChannelCredentials['_createSecureConnector']>;
  readonly #connector: Http2SubchannelConnector;
  readonly #options: ChannelOptions;
  /** Undefined if there is no usable transport and no connection attempt in progress. */
  #current: Promise<Transport> | undefined;
  #connected: Transport | undefined;
  #closeCurrent: () => void = () => {};
  #failure = '';
  #closed = false;
  #cancelOpen: AbortController | undefined;

  /** @throws AddressError if the address is not host:port */
  constructor(address: string, credentials: ChannelCredentials, options: ChannelOptions, open?: OpenSocket) {
    const target = { scheme: 'dns', path: address };
    this.#address = parseHostPort(address);
    this.#options = options;
    this.#secureConnector = credentials._createSecureConnector(target, options);
    this.#connector = new Http2SubchannelConnector(target);
    if (open === undefined) return;
    this.#cancelOpen = new AbortController();
    const { signal } = this.#cancelOpen;
    Object.assign(this.#connector, { tcpConnect: () => open(signal) });
  }

  /** The error message of the last finished connection attempt. Empty if it succeeded. */
  get failure(): string {
    return this.#failure;
  }

  /**
   * Returns the transport, and connects immediately if there is none. The caller handles backoff.
   *
   * @returns a transport that has completed the HTTP/2 handshake. Rejects with an Error that contains only
   *   the cause.
   */
  current(): Promise<Transport> {
    if (this.#closed) return Promise.reject(closedError());
    this.#current ??= new Promise((resolve, reject) => {
      this.#closeCurrent = () => reject(closedError());
      this.#connect().then(resolve, reject);
    });
    return this.#current;
  }

  /** Closes a transport once its calls have ended. The next call connects again. */
  discard(transport: Transport): void {
    if (this.#connected === transport) {
      this.#connected = undefined;
      this.#current = undefined;
    }
    transport.shutdown();
  }

  /** Closes the transport and immediately rejects callers that are waiting for it. */
  close(): void {
    this.#closed = true;
    this.#closeCurrent();
    this.#cancelOpen?.abort(closedError());
    this.#connector.shutdown();
    this.#secureConnector.destroy();
  }

  async #connect(): Promise<Transport> {
    try {
      const transport = await this.#connector.connect(this.#address, this.#secureConnector, this.#options);
      this.#failure = '';
      this.#connected = transport;
      this.#closeCurrent = () => transport.shutdown();
      if (this.#closed) transport.shutdown();
      // Also called on GOAWAY, after which calls in flight still complete.
      transport.addDisconnectListener(() => this.discard(transport));
      return transport;
    } catch (cause) {
      this.#current = undefined;
      // grpc-js sometimes rejects with a string.
      this.#failure = messageOf(cause);
      throw new Error(this.#failure, { cause });
    }
  }
}

function closedError(): Error {
  return new Error('the connection was closed before the call began');
}

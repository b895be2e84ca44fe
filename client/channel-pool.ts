// Keeps one channel for each address, and replaces a channel without interrupting its calls.

import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  connectivityState,
  status,
} from '@grpc/grpc-js';
import { serviceChannelOptions } from '../shared/grpc/client/channel.ts';
import { abortableTarget } from './abortable-target.ts';

/** The largest response has the files of a revision, which are up to 64 MiB. */
const channelOptions: ChannelOptions = {
  ...serviceChannelOptions,
  'grpc.max_receive_message_length': 65 << 20,
};

interface Channel {
  readonly address: string;
  readonly client: Client;
  /** The number of calls in progress. */
  calls: number;
}

export class ChannelPool {
  readonly #credentials: ChannelCredentials;
  /** The channels for new calls, by address. */
  readonly #current = new Map<string, Channel>();
  /** Replaced channels, which are closed when their last call ends. */
  readonly #draining = new Set<Channel>();

  constructor(credentials: ChannelCredentials) {
    this.#credentials = credentials;
  }

  /** Starts a call on the address's channel, and returns it. */
  start<Call extends NodeJS.EventEmitter>(address: string, makeCall: (client: Client) => Call): Call {
    const channel = this.#current.get(address) ?? this.#open(address);
    const call = makeCall(channel.client);
    channel.calls++;
    call.once('status', ({ code }: { code: status }) => {
      channel.calls--;
      // The service verifies a certificate during the handshake, so it would reject every later call on this connection.
      if (code === status.UNAUTHENTICATED || this.#draining.has(channel)) this.#drain(channel);
    });
    return call;
  }

  /** Makes later calls use new connections. */
  drainAll(): void {
    for (const channel of this.#current.values()) this.#drain(channel);
  }

  /** Closes the address's channel if it is still waiting for a connection. */
  abortConnect(address: string): void {
    const client = this.#current.get(address)?.client;
    if (client?.getChannel().getConnectivityState(false) !== connectivityState.CONNECTING) return;
    this.#current.delete(address);
    client.close();
  }

  close(): void {
    for (const { client } of [...this.#current.values(), ...this.#draining]) client.close();
    this.#current.clear();
    this.#draining.clear();
  }

  #open(address: string): Channel {
    const client = new Client(abortableTarget(address), this.#credentials, channelOptions);
    const channel = { address, client, calls: 0 };
    this.#current.set(address, channel);
    return channel;
  }

  #drain(channel: Channel): void {
    if (this.#current.get(channel.address) === channel) this.#current.delete(channel.address);
    if (channel.calls > 0) {
      this.#draining.add(channel);
      return;
    }
    this.#draining.delete(channel);
    channel.client.close();
  }
}

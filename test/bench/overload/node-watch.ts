// Watches discovery's node events and reconnects after errors, like a provisioner.

import type { ClientReadableStream } from '@grpc/grpc-js';
import {
  type NodeDiscoveryServiceClient,
  NodeEventType,
  type WatchNodesResponse,
} from '../../../shared/gen/slipway/discovery/v1/discovery.ts';

export interface WatchStatus {
  /** Number of expired leases. */
  readonly expired: number;
  /** Whether the watch has received its snapshot. */
  readonly synced: boolean;
}

const reconnectDelayMs = 250;

export class NodeWatch {
  readonly #client: NodeDiscoveryServiceClient;
  #expired = 0;
  #synced = false;

  constructor(client: NodeDiscoveryServiceClient) {
    this.#client = client;
    this.#watch();
  }

  /** Returns the sync state and the number of expiries since the previous call. */
  take(): WatchStatus {
    const watched = { expired: this.#expired, synced: this.#synced };
    this.#expired = 0;
    return watched;
  }

  #watch(): void {
    const stream: ClientReadableStream<WatchNodesResponse> = this.#client.watchNodes({
      resume: undefined,
      filter: undefined,
    });
    stream.on('data', ({ message }: WatchNodesResponse) => {
      if (message?.$case === 'synced') this.#synced = true;
      else if (message?.value.type === NodeEventType.EXPIRED) this.#expired++;
    });
    stream.on('error', () => {
      this.#synced = false;
      setTimeout(() => this.#watch(), reconnectDelayMs);
    });
  }
}

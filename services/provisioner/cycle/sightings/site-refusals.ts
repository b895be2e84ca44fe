// Combines the provisioner's own refusals with those of its discovery services, which it fetches on demand.

import type { ChannelCredentials } from '@grpc/grpc-js';
import { messageOf } from '../../../../shared/errors.ts';
import { RefusalServiceClient } from '../../../../shared/gen/slipway/discovery/v1/refusals.ts';
import { callUnary } from '../../../../shared/grpc/client/call.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import {
  mergeRefusals,
  RecentRefusals,
  type RefusalList,
  type RefusalQuery,
} from '../../../../shared/refusals/recent-refusals.ts';
import { fromWireRefusals } from '../../../../shared/refusals/refusal-service.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import type { Runtime } from '../../model/runtime.ts';
import { instanceChannelOptions } from './instance-channel.ts';
import type { WatchStatus } from './watch.ts';

export interface SiteRefusalsOptions extends Pick<Runtime, 'clock' | 'signal'> {
  /** Undefined if nodes need no token. */
  readonly tokenRevocations?: TokenRevocations | undefined;
  readonly metrics: Metrics;
  readonly credentials: ChannelCredentials;
  readonly watches: () => readonly Pick<WatchStatus, 'discovery' | 'address' | 'connected'>[];
  /** Replaces the call to a discovery service. */
  readonly fetch?: ((query: RefusalQuery) => Promise<RefusalList>) | undefined;
}

/** GetStatus and GetHost wait for discovery, and must stay usable if it hangs. */
const timeoutMs = 2000;

export class SiteRefusals {
  readonly #options: SiteRefusalsOptions;
  readonly own: RecentRefusals;
  readonly #counter;
  readonly #clients = new Map<string, RefusalServiceClient>();

  constructor(options: SiteRefusalsOptions) {
    this.#options = options;
    this.own = new RecentRefusals(options.clock, 'provisioner', options.tokenRevocations);
    this.#counter = options.metrics.counter({
      name: 'addresses_refused_total',
      help: 'Connections to nodes that were not attempted because node_networks does not allow the address.',
    });
    options.signal.addEventListener('abort', () => {
      for (const address of this.#clients.keys()) this.#disconnect(address);
    });
  }

  addressRefused(identity: string, source: string, message: string): void {
    this.#counter.inc();
    this.own.record({ reason: 'ADDRESS_REFUSED', identity, source, message });
  }

  /** Never rejects. A discovery service that does not respond is listed as unavailable. */
  async list(query: RefusalQuery): Promise<RefusalList> {
    const instances = this.#options
      .watches()
      .map((watch) => ({ ...watch, address: watch.address ?? watch.discovery }));
    for (const address of this.#clients.keys()) {
      if (!instances.some((each) => each.connected && each.address === address)) this.#disconnect(address);
    }
    const fetched = await Promise.all(
      instances.map(({ address, discovery, connected }) =>
        connected ? this.#fetch(address, discovery, query) : unavailable(address, 'not connected'),
      ),
    );
    return mergeRefusals([this.own.list(query), ...fetched], query.limit);
  }

  #disconnect(address: string): void {
    this.#clients.get(address)?.close();
    this.#clients.delete(address);
  }

  async #fetch(address: string, discovery: string, query: RefusalQuery): Promise<RefusalList> {
    if (this.#options.fetch !== undefined) return await this.#options.fetch(query);
    const client = this.#clients.getOrInsertComputed(
      address,
      () => new RefusalServiceClient(address, this.#options.credentials, instanceChannelOptions(discovery)),
    );
    try {
      const response = await callUnary(client.listRefusals.bind(client), query, { timeoutMs });
      return fromWireRefusals(response, `discovery ${address}`);
    } catch (error) {
      // A new client has no leftover reconnection backoff.
      this.#disconnect(address);
      return unavailable(address, describeCallFailure(messageOf(error)));
    }
  }
}

function unavailable(discovery: string, why: string): RefusalList {
  return { refusals: [], reasons: [], unavailable: [`discovery ${discovery}: ${why}`] };
}

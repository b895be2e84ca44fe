// gRPC client for one discovery service: streams node events, requests discovery cycles and sends bindings.

import {
  type ChannelCredentials,
  type ClientReadableStream,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import {
  BindingServiceClient,
  type NameBinding,
} from '../../../../shared/gen/slipway/discovery/v1/bindings.ts';
import {
  NodeDiscoveryServiceClient,
  NodeDiscoveryServiceService,
  type WatchNodesRequest,
  WatchNodesResponse,
} from '../../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { callUnary } from '../../../../shared/grpc/client/call.ts';
import { fromServiceError, type RpcError } from '../../../../shared/grpc/errors.ts';
import { fromDuration, toDuration, toTimestamp } from '../../../../shared/grpc/time.ts';
import type { AcknowledgedCheckIn } from '../../../../shared/model/check-in.ts';
import type { Heartbeat, HeartbeatReply } from '../../../../shared/model/heartbeat.ts';
import type { SiteCas } from '../../../../shared/tls/site-cas.ts';
import type { RevocationKind } from '../../model/revocation.ts';
import { instanceChannelOptions } from './instance-channel.ts';

/** A message from the watch stream. `message` is undefined if it could not be decoded. */
export type WatchMessage = WatchNodesResponse | { readonly message: undefined };

/** A name's binding as discovery needs it. Without a key or a retirement, it frees the name. */
export interface PublishedBinding extends Omit<NameBinding, 'rebindableFor' | 'expiresIn'> {
  readonly rebindableForMs: number;
  readonly expiresInMs?: number;
}

const setBindingsTimeoutMs = 10_000;
const heartbeatTimeoutMs = 5_000;

export class DiscoveryClient {
  readonly #bindings: BindingServiceClient;
  readonly #client: NodeDiscoveryServiceClient;

  /** @param discovery the configured host:port that resolved to `address` */
  constructor(address: string, credentials: ChannelCredentials, discovery: string = address) {
    this.#client = new NodeDiscoveryServiceClient(address, credentials, instanceChannelOptions(discovery));
    this.#bindings = new BindingServiceClient(address, credentials, {
      channelOverride: this.#client.getChannel(),
    });
  }

  /**
   * Opens the stream of node events. `ended` is called exactly once, and no callback follows it.
   *
   * @param ended receives the error, or undefined if the service closed the stream normally
   * @returns a function that cancels the stream
   */
  watch(
    request: WatchNodesRequest,
    message: (message: WatchMessage) => void,
    ended: (error: RpcError | undefined) => void,
  ): () => void {
    const { path, requestSerialize } = NodeDiscoveryServiceService.watchNodes;
    const stream: ClientReadableStream<WatchMessage> = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      decodeLeniently,
      request,
      new Metadata(),
      {},
    );
    let open = true;
    const end = (error: RpcError | undefined) => {
      if (!open) return;
      open = false;
      ended(error);
    };
    stream.on('data', (received: WatchMessage) => {
      if (open) message(received);
    });
    stream.on('error', (error: ServiceError) => end(fromServiceError(error)));
    stream.on('end', () => end(undefined));
    return () => stream.cancel();
  }

  /** @throws RpcError */
  async discover(timeoutMs: number): Promise<void> {
    await callUnary(this.#client.discover.bind(this.#client), {}, { timeoutMs });
  }

  /** @throws RpcError */
  async acknowledge(checkIns: AcknowledgedCheckIn[], timeoutMs: number): Promise<void> {
    await callUnary(this.#client.acknowledgeCheckIns.bind(this.#client), { checkIns }, { timeoutMs });
  }

  /** @throws RpcError; the signal's reason */
  async setBindings(entries: readonly PublishedBinding[], signal: AbortSignal): Promise<void> {
    const bindings = entries.map((each) => ({
      ...each,
      rebindableFor: toDuration(each.rebindableForMs),
      expiresIn: each.expiresInMs === undefined ? undefined : toDuration(each.expiresInMs),
    }));
    await callUnary(
      this.#bindings.setBindings.bind(this.#bindings),
      { bindings },
      { timeoutMs: setBindingsTimeoutMs, signal },
    );
  }

  /** @throws RpcError */
  async addRevocations(kind: RevocationKind, hashes: string[], timeoutMs: number): Promise<void> {
    const client = this.#bindings;
    if (kind === 'operators')
      await callUnary(client.addRevokedKeys.bind(client), { keyHashes: hashes }, { timeoutMs });
    else await callUnary(client.addRevokedTokens.bind(client), { fingerprints: hashes }, { timeoutMs });
  }

  /** @throws RpcError; the signal's reason */
  async sendHeartbeat(own: Heartbeat, signal: AbortSignal): Promise<HeartbeatReply> {
    const request = { ...own, startedAt: toTimestamp(own.startedAt), lineage: [...own.lineage] };
    const { others, uptime } = await callUnary(this.#bindings.sendHeartbeat.bind(this.#bindings), request, {
      timeoutMs: heartbeatTimeoutMs,
      signal,
    });
    return {
      others: others.flatMap(({ heartbeat, ...rest }) =>
        heartbeat ? { ...heartbeat, ...rest, startedAt: heartbeat.startedAt?.getTime() ?? 0 } : [],
      ),
      uptimeMs: fromDuration(uptime),
    };
  }

  /** @throws RpcError */
  siteCas(timeoutMs: number): Promise<SiteCas> {
    return callUnary(this.#bindings.getSiteCas.bind(this.#bindings), {}, { timeoutMs });
  }

  close(): void {
    this.#client.close();
  }
}

/** Returns an empty message for undecodable bytes, so that one bad event does not end the watch. */
function decodeLeniently(bytes: Buffer): WatchMessage {
  try {
    return WatchNodesResponse.decode(bytes);
  } catch {
    return { message: undefined };
  }
}

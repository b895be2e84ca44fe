// Lists and watches the nodes of a stack's discovery over mutual TLS.

import type { ClientReadableStream } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import {
  type ListNodesResponse,
  NodeDiscoveryServiceClient,
  type NodeEvent,
  NodeEventType,
  type WatchNodesResponse,
} from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { serviceCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { TlsFiles, type TlsPaths } from '../../../shared/tls/tls-files.ts';

/** Returns a discovery client that uses the given TLS files. It is closed after the test. */
export async function connectDiscovery(
  stack: { readonly ports: Pick<Stack['ports'], 'consumers'> },
  paths: TlsPaths,
): Promise<NodeDiscoveryServiceClient> {
  const files = await TlsFiles.open(paths, { clock: systemClock, log: silentLogger() });
  const client = new NodeDiscoveryServiceClient(
    `127.0.0.1:${stack.ports.consumers}`,
    serviceCredentials(files, 'discovery'),
    serviceChannelOptions,
  );
  onTestFinished(() => {
    client.close();
    files.close();
  });
  return client;
}

/**
 * Returns the first page of nodes.
 *
 * @throws RpcError
 */
export function listNodes(client: NodeDiscoveryServiceClient): Promise<ListNodesResponse> {
  const request = { pageSize: 0, pageToken: '', filter: undefined };
  return callUnary(client.listNodes.bind(client), request, { timeoutMs: 10_000 });
}

export class NodeWatch {
  readonly #stream: ClientReadableStream<WatchNodesResponse>;
  /** All events received. */
  readonly events: NodeEvent[] = [];
  /** The identities for which a PROVISIONED event was received. */
  readonly #provisioned = new Set<string>();
  #synced = false;
  #last: bigint | undefined;
  #fault = '';

  private constructor(stream: ClientReadableStream<WatchNodesResponse>) {
    this.#stream = stream;
    stream.on('data', ({ message }: WatchNodesResponse) => {
      if (message?.$case === 'event') this.#record(message.value);
      else if (message?.$case === 'synced') {
        this.#synced = true;
        this.#last = message.value.position?.revision;
      }
    });
    stream.on('error', (error) => {
      this.#fault ||= `the stream failed: ${error.message}`;
    });
    stream.on('end', () => {
      this.#fault ||= 'the stream ended';
    });
  }

  /** Resolves when the watch has synced or failed. */
  static async open(client: NodeDiscoveryServiceClient): Promise<NodeWatch> {
    const stream = client.watchNodes({ resume: undefined, filter: undefined });
    const watch = new NodeWatch(stream);
    onTestFinished(() => watch.#stream.cancel());
    await until(() => watch.#synced || watch.fault !== '', {
      what: 'the watch is synced',
      timeoutMs: 10_000,
    });
    return watch;
  }

  /** The first problem with the stream (an error, its end or a missing event), or empty. */
  get fault(): string {
    return this.#fault;
  }

  /** Resolves when `nodes` nodes with the identity prefix have reported PROVISIONED. */
  async untilProvisioned(prefix: string, nodes: number, timeoutMs: number): Promise<void> {
    const count = () => [...this.#provisioned].filter((identity) => identity.startsWith(prefix)).length;
    await until(() => count() >= nodes || this.#fault !== '', {
      what: `${nodes} nodes ${prefix}… came up configured`,
      timeoutMs,
    }).catch((error: Error) => {
      throw new Error(`${error.message}; ${count()} did`);
    });
    if (this.#fault !== '') throw new Error(`the watch failed: ${this.#fault}`);
  }

  #record(event: NodeEvent): void {
    const { type, revision, node } = event;
    this.events.push(event);
    if (this.#last !== undefined && revision !== this.#last + 1n) {
      this.#fault ||= `event ${revision} came after ${this.#last}`;
    }
    if (this.#synced) this.#last = revision;
    if (type === NodeEventType.PROVISIONED && node !== undefined) this.#provisioned.add(node.identity);
  }
}

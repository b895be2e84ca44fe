// A scriptable fake discovery service, served over real gRPC on loopback.

import { once } from 'node:events';
import { Server, ServerCredentials, type ServerWritableStream, status } from '@grpc/grpc-js';
import {
  BindingServiceService,
  type SendHeartbeatResponse,
} from '../../../shared/gen/slipway/discovery/v1/bindings.ts';
import {
  type Node,
  NodeDiscoveryServiceService,
  type NodeEvent,
  NodeEventType,
  NodeSource,
  type WatchNodesRequest,
  WatchNodesResponse,
} from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { toDuration } from '../../../shared/grpc/time.ts';

type WatchStream = ServerWritableStream<WatchNodesRequest, Buffer>;
type Reply = (error: null, response: unknown) => void;

/** The service has been up for long enough to know that there is no other provisioner. */
const heartbeatReply: SendHeartbeatResponse = { others: [], uptime: toDuration(3_600_000) };

export class FakeDiscovery {
  /** The WatchNodes requests received, oldest first. */
  readonly watches: WatchNodesRequest[] = [];
  /** The number of Discover calls received. */
  discovers = 0;
  /** Returns the initial messages for a new watch. The default is a complete, empty snapshot. */
  greet: (request: WatchNodesRequest) => WatchNodesResponse[] = () => [synced()];
  readonly #server = new Server();
  readonly #open = new Set<WatchStream>();
  readonly #changed = new EventTarget();
  #port = 0;

  /**
   * @param port 0 for any free port
   * @param credentials plaintext by default
   */
  static async start(port = 0, credentials = ServerCredentials.createInsecure()): Promise<FakeDiscovery> {
    const fake = new FakeDiscovery();
    await fake.#listen(port, credentials);
    return fake;
  }

  get port(): number {
    return this.#port;
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** Resolves when `times` watches have been opened, including those that have ended. */
  async watched(times: number): Promise<void> {
    while (this.watches.length < times) await once(this.#changed, 'watch');
  }

  /** Resolves when Discover has been called `times` times. */
  async asked(times: number): Promise<void> {
    while (this.discovers < times) await once(this.#changed, 'discover');
  }

  /** Sends a message or raw bytes to every open watch. */
  send(message: WatchNodesResponse | Buffer): void {
    for (const stream of this.#open) stream.write(encode(message));
  }

  /** Ends every open watch with UNAVAILABLE, as a stopping service does. */
  drop(): void {
    for (const stream of this.#open) {
      stream.emit('error', { code: status.UNAVAILABLE, details: 'the server is stopping' });
    }
    this.#open.clear();
  }

  stop(): void {
    this.#server.forceShutdown();
  }

  async #listen(port: number, credentials: ServerCredentials): Promise<void> {
    this.#server.addService(
      {
        watchNodes: {
          ...NodeDiscoveryServiceService.watchNodes,
          responseSerialize: (bytes: Buffer) => bytes,
        },
        discover: NodeDiscoveryServiceService.discover,
      },
      {
        watchNodes: (stream: WatchStream) => this.#watch(stream),
        discover: (_call: unknown, callback: Reply) => {
          this.discovers += 1;
          this.#changed.dispatchEvent(new Event('discover'));
          callback(null, { sighted: 0, probed: 0 });
        },
      },
    );
    this.#server.addService(BindingServiceService, {
      sendHeartbeat: (_call: unknown, callback: Reply) => callback(null, heartbeatReply),
      setBindings: (_call: unknown, callback: Reply) => callback(null, {}),
    });
    this.#port = await new Promise<number>((resolve, reject) => {
      this.#server.bindAsync(`127.0.0.1:${port}`, credentials, (error, bound) => {
        if (error === null) resolve(bound);
        else reject(error);
      });
    });
  }

  #watch(stream: WatchStream): void {
    this.#open.add(stream);
    stream.on('cancelled', () => this.#open.delete(stream));
    this.watches.push(stream.request);
    for (const message of this.greet(stream.request)) stream.write(encode(message));
    this.#changed.dispatchEvent(new Event('watch'));
  }
}

function encode(message: WatchNodesResponse | Buffer): Buffer {
  return Buffer.isBuffer(message) ? message : Buffer.from(WatchNodesResponse.encode(message).finish());
}

export function synced(revision = 0n, epoch = 'epoch-1', intervalMs = 60_000): WatchNodesResponse {
  return {
    message: { $case: 'synced', value: { position: { epoch, revision }, interval: toDuration(intervalMs) } },
  };
}

/** Builds a Node message with the given overrides. */
export function wireNode(over: Partial<Node> = {}): Node {
  return {
    identity: 'a.example.net',
    address: '127.0.0.1:1',
    bootId: '00000000-0000-4000-8000-000000000001',
    version: '1.0.0',
    component: 'provision_mode_server',
    certificateSha256: Buffer.alloc(0),
    labels: {},
    firstSeen: new Date(0),
    lastSeen: new Date(0),
    source: NodeSource.REPORTED,
    ...over,
  };
}

export function wireEvent(over: Partial<NodeEvent> = {}): NodeEvent {
  return {
    epoch: 'epoch-1',
    revision: 1n,
    time: new Date(0),
    type: NodeEventType.SIGHTED,
    node: wireNode(),
    runId: '',
    configurationDigest: Buffer.alloc(0),
    newcomer: undefined,
    ...over,
  };
}

/** Builds a WatchNodes response that contains one event. */
export function eventMessage(over: Partial<NodeEvent> = {}): WatchNodesResponse {
  return { message: { $case: 'event', value: wireEvent(over) } };
}

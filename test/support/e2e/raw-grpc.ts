// A gRPC client that loads the .proto files at run time. It shares no code with the services and validates nothing, so
// tests can send requests that the real clients would not.

import { join } from 'node:path';
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  type ClientReadableStream,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader';
import { onTestFinished } from 'vitest';
import { projectRoot } from '../../../cli/files/project-root.ts';

export type Message = Readonly<Record<string, unknown>>;

const definition = loadSync(
  ['discovery/v1/registry', 'discovery/v1/discovery', 'node/v1/node'].map((file) => `slipway/${file}.proto`),
  {
    includeDirs: [join(projectRoot(), 'proto')],
    keepCase: true,
    enums: String,
    longs: String,
    defaults: true,
    oneofs: true,
  },
);

/** @param type as in `slipway.node.v1.IdentifyResponse` */
export function encode(type: string, message: Message): Buffer {
  return typeOf(type).serialize(message);
}

export function decode(type: string, bytes: Buffer): Message {
  return typeOf(type).deserialize(bytes);
}

function typeOf(name: string): MessageTypeDefinition<Message, Message> {
  const type = definition[name];
  if (type === undefined || !('serialize' in type)) throw new Error(`no message type ${name}`);
  return type as MessageTypeDefinition<Message, Message>;
}

export type MetadataEntries = Readonly<Record<string, string>>;

/** A call that failed with a gRPC status. */
export class RefusedCall extends Error {
  override readonly name = 'RefusedCall';
  /** gRPC status code. */
  readonly code: number;
  /** The reason from google.rpc.ErrorInfo, or empty if there is none. */
  readonly reason: string;
  /** The original error, for proxies to forward. */
  readonly original: ServiceError;

  constructor(error: ServiceError) {
    super(error.details);
    this.code = error.code;
    this.original = error;
    const [details = ''] = error.metadata.get('grpc-status-details-bin');
    const text = Buffer.from(details).toString('latin1');
    // Skip the field tags and lengths between the type URL and the reason.
    this.reason = /google\.rpc\.ErrorInfo.{4,5}?([A-Z_]+)/s.exec(text)?.[1] ?? '';
  }
}

/** A channel to one address. It is closed after the test. */
export class RawChannel {
  readonly #client: Client;

  /** @param address host:port */
  constructor(address: string, credentials: ChannelCredentials, options: ChannelOptions = {}) {
    this.#client = new Client(address, credentials, {
      'grpc.enable_http_proxy': 0,
      'grpc.use_local_subchannel_pool': 1,
      ...options,
    });
    onTestFinished(() => this.#client.close());
  }

  /**
   * Sends raw bytes to a method.
   *
   * @param path for example `/slipway.node.v1.NodeAgentService/Identify`
   * @throws RefusedCall
   */
  send(path: string, request: Buffer, entries: MetadataEntries = {}): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest<Buffer, Buffer>(
        path,
        passThrough,
        passThrough,
        request,
        metadataOf(entries),
        { deadline: Date.now() + 90_000 },
        (error, reply) => (error === null && reply ? resolve(reply) : reject(refused(error))),
      );
    });
  }

  /**
   * Calls a method of one of Slipway's services.
   *
   * @param method as in `node.v1.NodeAgentService/Identify`
   * @throws RefusedCall
   */
  async call(method: string, request: Message = {}, entries: MetadataEntries = {}): Promise<Message> {
    const [service = '', name = ''] = method.split('/');
    const namespace = `slipway.${service.slice(0, service.lastIndexOf('.'))}`;
    const bytes = encode(`${namespace}.${name}Request`, request);
    const reply = await this.send(`/slipway.${method}`, bytes, entries);
    return decode(`${namespace}.${name}Response`, reply);
  }

  /** Starts a server-streaming call. */
  follow(path: string, request: Buffer): ClientReadableStream<Buffer> {
    return this.#client.makeServerStreamRequest<Buffer, Buffer>(
      path,
      passThrough,
      passThrough,
      request,
      new Metadata(),
    );
  }
}

function refused(error: ServiceError | null): Error {
  return error === null ? new Error('neither a reply nor an error') : new RefusedCall(error);
}

export function passThrough(bytes: Buffer): Buffer {
  return bytes;
}

function metadataOf(entries: MetadataEntries): Metadata {
  const metadata = new Metadata();
  for (const [key, value] of Object.entries(entries)) metadata.set(key, value);
  return metadata;
}

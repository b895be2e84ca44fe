// Scriptable gRPC and TCP servers that record every connection and call, for impersonation tests.

import { type AddressInfo, connect, createServer, type Server as NetServer, type Socket } from 'node:net';
import { Server, ServerCredentials, type ServerUnaryCall, status } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import type { TestCertificate } from '../../support/certificates.ts';
import { type MetadataEntries, passThrough, RefusedCall } from '../../support/e2e/raw-grpc.ts';

export interface RecordedCall {
  /** As in `/slipway.node.v1.NodeAgentService/Identify`. */
  readonly path: string;
  readonly metadata: MetadataEntries;
  readonly request: Buffer;
}

/** Handles a call. If it throws RefusedCall, the original status is returned to the caller. */
export type AnswerCall = (call: RecordedCall) => Buffer | Promise<Buffer>;

export interface ListenAddress {
  readonly host: string;
  /** Defaults to a free port. */
  readonly port?: number;
}

/** The agent methods that a provisioner calls during a run. */
export const agentPaths = [
  ...['Identify', 'GetJwt', 'GenerateEd25519Key', 'GetInventory', 'GenerateCsr', 'Configure', 'Restart'],
  ...['Shutdown', 'GetRunStatus'],
].map((method) => `/slipway.node.v1.NodeAgentService/${method}`);

/** A gRPC server with TLS that handles requests as raw bytes. */
export class RecordingServer {
  /** The calls received, in order. */
  readonly calls: RecordedCall[] = [];
  /** TCP connections so far. */
  connections = 0;
  readonly #server = new Server();
  #address = '';
  #closeListener = () => {};

  /** @param paths the methods to serve */
  static async start(
    listenAddress: ListenAddress,
    certificate: Pick<TestCertificate, 'certificatePem' | 'keyPem'>,
    paths: readonly string[],
    answer: AnswerCall,
  ): Promise<RecordingServer> {
    const started = new RecordingServer();
    started.#serve(paths, answer);
    const pair = {
      private_key: Buffer.from(certificate.keyPem),
      cert_chain: Buffer.from(certificate.certificatePem),
    };
    const injector = started.#server.createConnectionInjector(ServerCredentials.createSsl(null, [pair]));
    const listener = await listen(listenAddress, { pauseOnConnect: true }, (socket) => {
      started.connections++;
      injector.injectConnection(socket);
      socket.resume();
    });
    started.#address = listener.address;
    started.#closeListener = listener.close;
    onTestFinished(() => started.stop());
    return started;
  }

  /** host:port. */
  get address(): string {
    return this.#address;
  }

  /** @returns the names of the methods that were called, in order */
  get methods(): string[] {
    return this.calls.map(({ path }) => methodOf(path));
  }

  /** All received calls as searchable text, with each request in both Latin-1 and hex. */
  get received(): string {
    return this.calls
      .flatMap(({ path, metadata, request }) => [
        path,
        JSON.stringify(metadata),
        request.toString('latin1'),
        request.toString('hex'),
      ])
      .join('\n');
  }

  /** Closes all connections and stops listening. */
  stop(): void {
    this.#closeListener();
    this.#server.forceShutdown();
  }

  #serve(paths: readonly string[], answer: AnswerCall): void {
    const methods = paths.map((path) => ({
      path,
      requestStream: false,
      responseStream: false,
      requestSerialize: passThrough,
      requestDeserialize: passThrough,
      responseSerialize: passThrough,
      responseDeserialize: passThrough,
    }));
    const handlerFor = (path: string) => {
      return (
        { metadata, request }: ServerUnaryCall<Buffer, Buffer>,
        reply: (error: object | null, bytes?: Buffer) => void,
      ) => {
        const entries = Object.entries(metadata.getMap()).map(
          ([key, value]) => [key, String(value)] as const,
        );
        const call = { path, metadata: Object.fromEntries(entries), request };
        this.calls.push(call);
        Promise.resolve(call)
          .then(answer)
          .then(
            (bytes) => reply(null, bytes),
            (error: unknown) => reply(toStatus(error)),
          );
      };
    };
    const named = <T>(of: (path: string) => T) =>
      Object.fromEntries(paths.map((path) => [methodOf(path), of(path)]));
    this.#server.addService(
      named((path) => methods.find((method) => method.path === path) ?? methods[0]) as never,
      named(handlerFor) as never,
    );
  }
}

/** @returns the last part of a path */
export function methodOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

function toStatus(error: unknown): object {
  if (!(error instanceof RefusedCall)) return { code: status.INTERNAL, details: String(error) };
  const { code, details, metadata } = error.original;
  return { code, details, metadata };
}

/** Listens until the test ends or `close` is called, and then closes all connections. */
export async function listen(
  { host, port = 0 }: ListenAddress,
  options: { readonly pauseOnConnect?: boolean },
  connected: (socket: Socket) => void,
): Promise<{ readonly address: string; readonly close: () => void }> {
  const sockets = new Set<Socket>();
  const server: NetServer = createServer(options, (socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
    socket.on('error', () => socket.destroy());
    connected(socket);
  });
  await new Promise<void>((resolve, reject) => server.once('error', reject).listen(port, host, resolve));
  const address = `${host}:${(server.address() as AddressInfo).port}`;
  const close = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(close);
  return { address, close };
}

/** Starts a TCP proxy whose upstream connections come from `localAddress`, and returns its host:port. */
export async function forward(to: string, localAddress: string): Promise<string> {
  const [host = '', port = ''] = to.split(':');
  const { address } = await listen({ host: '127.0.0.1' }, {}, (inner) => {
    const outer = connect({ host, port: Number(port), localAddress });
    outer.on('error', () => inner.destroy());
    inner.once('close', () => outer.destroy());
    outer.once('close', () => inner.destroy());
    inner.pipe(outer).pipe(inner);
  });
  return address;
}

// Raw TCP and TLS servers with scripted behaviour, for testing clients.

import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { onTestFinished } from 'vitest';

export interface Peer {
  readonly address: string;
  readonly sockets: readonly Socket[];
  /** Resolves at the first connection. */
  readonly connected: Promise<unknown>;
  /** Resolves when the client has ended or reset every connection accepted so far. */
  allClosed(): Promise<void>;
}

/** Starts a TCP server that passes each connection to `onConnection`. */
export async function startPeer(onConnection: (socket: Socket) => void): Promise<Peer> {
  const sockets: Socket[] = [];
  const peer = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket);
    socket.on('error', () => {});
    onConnection(socket);
  });
  const connected = once(peer, 'connection');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    peer.close();
  });
  return {
    address: await listening(peer),
    sockets,
    connected,
    allClosed: async () => {
      await Promise.all(
        sockets.map((socket) => socket.destroyed || socket.readableEnded || once(socket, 'end')),
      );
    },
  };
}

/** Starts a TLS server that records its input and never responds. */
export async function startTls(options: TlsOptions): Promise<{
  readonly address: string;
  readonly received: readonly Buffer[];
}> {
  const received: Buffer[] = [];
  const peer = createTlsServer(options, (socket) => {
    socket.on('error', () => {});
    socket.on('data', (bytes: Buffer) => received.push(bytes));
  });
  peer.on('connection', (socket) => onTestFinished(() => void socket.destroy()));
  peer.on('tlsClientError', () => {});
  onTestFinished(() => void peer.close());
  return { address: await listening(peer), received };
}

async function listening(server: Server): Promise<string> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const bound = server.address();
  if (bound === null || typeof bound === 'string') throw new Error('the peer has no port');
  return `127.0.0.1:${bound.port}`;
}

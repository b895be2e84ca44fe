// Terminates TLS in front of grpc-js. The library's own TLS hides handshake errors, and drops a client whose
// certificate has a bad signature instead of returning an error for each call.

import type { Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls';
import type { ServerCredentials } from '@grpc/grpc-js';
import type { Logger } from '../../telemetry/logger.ts';
import { PeerMonitor, type PeerMonitorOptions } from '../../tls/peer-monitor.ts';
import type { HandshakeWatcher } from './handshake-watcher.ts';

/**
 * Creates a function that performs the server handshake on an unread socket. Follows credential reloads.
 *
 * @param onConnection receives each connection after it has negotiated TLS and HTTP/2
 * @param monitoring handles a verified peer whose certificate later expires or whose CA is removed
 * @param onAuthenticated is called first if the peer presented a valid certificate
 * @throws Error if the credentials are unusable
 */
export function createTlsTerminator(
  credentials: ServerCredentials,
  onConnection: (socket: TLSSocket) => void,
  log: Logger,
  monitoring: Omit<PeerMonitorOptions, 'caPem'>,
  onAuthenticated: (socket: TLSSocket) => void = () => {},
  handshakes?: HandshakeWatcher,
): (socket: Socket) => void {
  const monitor = new PeerMonitor({ ...monitoring, caPem: () => String(current.context.ca) });
  const onError = (error: Error, socket: TLSSocket) => {
    log.debug(
      { event: 'tls_connection_failed', peer: socket.remoteAddress, why: error.message },
      'TLS connection failed',
    );
    handshakes?.failed(socket, error);
    socket.destroy();
  };
  const onSecure = (socket: TLSSocket, { ca }: SecureContextOptions) => {
    socket.on('error', (error) => onError(error, socket));
    // Reading the certificate clears OpenSSL's error queue. Node.js would treat a leftover error, such as one
    // from a bad signature, as a connection failure.
    socket.getPeerCertificate();
    if (socket.authorized) {
      onAuthenticated(socket);
      monitor.add(socket, String(ca));
    }
    handshakes?.secured(socket);
    if (socket.alpnProtocol === 'h2') onConnection(socket);
    else socket.destroy();
  };
  const serverFor = (context: SecureContextOptions): Server => {
    const server = createServer({
      ...credentials._getConstructorOptions(),
      ...context,
      ALPNProtocols: ['h2'],
    });
    server.on('tlsClientError', onError);
    server.on('secureConnection', (socket) => onSecure(socket, context));
    return server;
  };
  const stateFor = (context: SecureContextOptions) => ({ context, server: serverFor(context) });
  let current = stateFor(credentials._getSecureContextOptions() ?? {});
  credentials._addWatcher((changed) => {
    if (changed === null) return;
    current = stateFor(changed);
    monitor.checkAll();
  });
  return (socket) => {
    current.server.emit('connection', socket);
  };
}

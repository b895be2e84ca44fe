// Terminates TLS in front of grpc-js. The library's own TLS hides handshake errors, and drops a client whose
// certificate has a bad signature instead of returning an error for each call.

import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls';
import type { ServerCredentials } from '@grpc/grpc-js';
import type { Logger } from '../../telemetry/logger.js';
import { buildCertificatePath, containsAuthority, pemCertificates } from '../../tls/certificate-chain.js';
import { presentedChain } from '../../tls/handshake.js';

/**
 * Creates a function that performs the server handshake on an unread socket. Follows credential reloads.
 *
 * @param onConnection receives each connection after it has negotiated TLS and HTTP/2
 * @param onAuthenticated is called first if the peer presented a valid certificate
 * @throws Error if the credentials are unusable
 */
export function createTlsTerminator(
  credentials: ServerCredentials,
  onConnection: (socket: TLSSocket) => void,
  log: Logger,
  onAuthenticated: (socket: TLSSocket) => void = () => {},
): (socket: Socket) => void {
  const verified = new Set<TLSSocket>();
  const onError = (error: Error, socket: TLSSocket) => {
    log.debug(
      { event: 'tls_connection_failed', peer: socket.remoteAddress, why: error.message },
      'TLS connection failed',
    );
    socket.destroy();
  };
  const onSecure = (socket: TLSSocket, acceptedBy: Server) => {
    socket.on('error', (error) => onError(error, socket));
    // Reading the certificate clears OpenSSL's error queue. Node.js would treat a leftover error, such as one
    // from a bad signature, as a connection failure.
    socket.getPeerCertificate();
    if (socket.authorized) {
      verified.add(socket);
      onAuthenticated(socket);
      socket.once('close', () => verified.delete(socket));
      // The credentials were reloaded during the handshake, which used the old CAs.
      if (acceptedBy !== current.server) recheckTrust(socket, current.context);
    }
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
    server.on('secureConnection', (socket) => onSecure(socket, server));
    return server;
  };
  const stateFor = (context: SecureContextOptions) => ({ context, server: serverFor(context) });
  let current = stateFor(credentials._getSecureContextOptions() ?? {});
  credentials._addWatcher((changed) => {
    if (changed === null) return;
    current = stateFor(changed);
    for (const socket of verified) recheckTrust(socket, changed);
  });
  return (socket) => {
    current.server.emit('connection', socket);
  };
}

/**
 * Marks a peer as unauthorised if its CA is no longer trusted. Open calls continue, but new calls are
 * rejected.
 */
function recheckTrust(socket: TLSSocket, { ca }: SecureContextOptions): void {
  if (socket.destroyed) return;
  const [leaf, ...others] = presentedChain(socket).map((der) => new X509Certificate(der));
  const trusted = pemCertificates(String(ca)).map((pem) => new X509Certificate(pem));
  // grpc-js checks this flag on every call before it exposes the peer's certificate.
  socket.authorized =
    leaf !== undefined && containsAuthority(buildCertificatePath(leaf, [...trusted, ...others]), trusted);
}

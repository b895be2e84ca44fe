// Performs a client TLS handshake with a timeout, and reads the peer's certificates.

import type { Socket } from 'node:net';
import { type ConnectionOptions, connect, type DetailedPeerCertificate, type TLSSocket } from 'node:tls';
import type { Clock } from '../async/clock.ts';
import { isError } from '../errors.ts';

/** The minimum TLS version for all connections. */
export const minVersion = 'TLSv1.3';

export interface HandshakeOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly tls: Pick<
    ConnectionOptions,
    'secureContext' | 'servername' | 'rejectUnauthorized' | 'checkServerIdentity'
  >;
  /** Verifies the peer before any data is sent. Throws to reject it. */
  readonly verify: (socket: TLSSocket) => void;
}

/**
 * Performs the handshake on a connected socket, and destroys the socket on failure.
 *
 * @returns a TLS socket that has negotiated HTTP/2 and has sent no data
 */
export function clientHandshake(
  socket: Socket,
  { clock, timeoutMs, tls, verify }: HandshakeOptions,
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const secured = connect({ socket, ALPNProtocols: ['h2'], ...tls });
    const fail = (error: Error) => {
      timer.cancel();
      reject(error);
      secured.destroy();
      socket.destroy();
    };
    const timer = clock.setTimer(timeoutMs, () => fail(new Error(`no TLS handshake within ${timeoutMs} ms`)));
    const onClose = () => fail(new Error('the connection was closed during the TLS handshake'));
    // This listener stays after the handshake. Calls detect a later error when the socket closes.
    secured.on('error', (error) => fail(simplifyTlsError(error)));
    secured.once('close', onClose);
    secured.once('secureConnect', () => {
      try {
        verify(secured);
        if (secured.alpnProtocol !== 'h2') throw new Error('the peer does not speak HTTP/2 over TLS');
      } catch (error) {
        fail(isError(error) ? error : new Error(String(error)));
        return;
      }
      timer.cancel();
      secured.off('close', onClose);
      resolve(secured);
    });
  });
}

/**
 * Returns the DER of the peer's certificate.
 *
 * @throws Error if the peer presented no certificate
 */
export function peerCertificate(socket: TLSSocket): Buffer {
  // About ten times faster than getPeerCertificate().
  const der = socket.getPeerX509Certificate()?.raw;
  if (der === undefined) throw new Error('the peer presented no certificate');
  return der;
}

/** Longer than any realistic chain. */
const maxChainLength = 16;

/** Returns the DER of the peer's certificate, followed by the issuers that it presented. */
export function presentedChain(socket: TLSSocket): Buffer[] {
  const chain: Buffer[] = [];
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  while (next?.raw !== undefined && chain.length < maxChainLength) {
    chain.push(next.raw);
    // A root is its own issuer.
    next = next.issuerCertificate === next ? undefined : next.issuerCertificate;
  }
  return chain;
}

/** Uses the error's `reason`, because OpenSSL's full message includes codes and source locations. */
function simplifyTlsError(error: Error): Error {
  const reason = 'reason' in error && typeof error.reason === 'string' ? error.reason : error.message;
  return new Error(`TLS: ${reason}`, { cause: error });
}

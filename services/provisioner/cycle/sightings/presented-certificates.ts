// Reads the certificates that a discovery instance presents on a new connection.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { parseHostPort } from '../../../../shared/net/addresses.ts';
import { presentedChain } from '../../../../shared/tls/handshake.ts';
import type { TlsMaterial } from '../../../../shared/tls/tls-material.ts';
import type { WatchStatus } from './watch.ts';

const closeTimeoutMs = 5_000;

/**
 * Returns the instance's certificate, followed by the issuers that it sent or that are in tls.ca. It does not verify the
 * peer, so that it can read an expired or distrusted certificate, and it sends no data.
 *
 * @throws Error if the handshake fails or the signal is aborted
 */
export async function presentedCertificates(
  { discovery, address = discovery }: Pick<WatchStatus, 'discovery' | 'address'>,
  own: TlsMaterial,
  signal: AbortSignal,
): Promise<X509Certificate[]> {
  const { host } = parseHostPort(discovery);
  const socket = connect({
    ...parseHostPort(address),
    ...(isIP(host) === 0 && { servername: host }),
    cert: own.certificatePem,
    key: own.keyPem,
    ca: own.caPem,
    ALPNProtocols: ['h2'],
    rejectUnauthorized: false,
  });
  socket.unref().on('error', () => {});
  try {
    await once(socket, 'secureConnect', { signal });
    return presentedChain(socket).map((der) => new X509Certificate(der));
  } finally {
    // Discovery first has to finish its side of the handshake.
    socket.resume().end();
    setTimeout(() => socket.destroy(), closeTimeoutMs).unref();
  }
}

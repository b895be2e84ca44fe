// Detects the TLS key exchange group that local processes negotiate. It dominates the cost of a handshake, and the
// system's OpenSSL configuration may prefer a group that is ten times slower than another.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import { issueCertificate } from '../../shared/trust/issue-certificate.ts';

const dayMs = 86_400_000;

/** Returns the group's name, such as X25519, or `unknown` if Node.js does not report one. */
export async function keyExchange(): Promise<string> {
  const issued = await issueCertificate({
    commonName: 'bench',
    notBefore: new Date(Date.now() - dayMs),
    notAfter: new Date(Date.now() + dayMs),
  });
  const server = createServer({ cert: issued.certificatePem, key: issued.keyPem });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect({ host: '127.0.0.1', port, ca: issued.certificatePem, servername: 'bench' });
  await once(socket, 'secureConnect');
  const keyInfo = socket.getEphemeralKeyInfo();
  socket.destroy();
  server.close();
  return keyInfo !== null && 'name' in keyInfo ? String(keyInfo.name) : 'unknown';
}

// Channel credentials for calls to services. They use TLS 1.3 and verify the service before sending anything.

import { X509Certificate } from 'node:crypto';
import { connect, isIP, type Socket } from 'node:net';
import { createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { type Clock, systemClock } from '../../async/clock.js';
import { readCertificate } from '../../tls/certificate-facts.js';
import { clientHandshake, minVersion, peerCertificate, presentedChain } from '../../tls/handshake.js';
import type { TlsFiles, TlsMaterial } from '../../tls/tls-files.js';
import { certificateSha256 } from '../../trust/report-envelope.js';
import { GuardedCredentials, type PendingConnection, type SocketGuard } from './guarded-credentials.js';

const handshakeTimeoutMs = 10_000;

/**
 * Returns mutual TLS credentials. The service's certificate must chain to the site's CA and contain either
 * the URI SAN `slipway:role:ROLE` or the dialled name. Each new connection uses the current TLS files.
 *
 * @param service the role of the service being dialled
 */
export function serviceCredentials(
  files: TlsFiles,
  service: 'discovery' | 'provisioner',
  clock: Clock = systemClock,
): ChannelCredentials {
  const contextOf = memoizeLast(({ certificatePem, keyPem, caPem }: TlsMaterial) =>
    createSecureContext({ minVersion, cert: certificatePem, key: keyPem, ...trustOptions(caPem) }),
  );
  const hasRole = roleCheck(service);
  return new GuardedCredentials(clock, (connection) =>
    verifiedHandshake(connection, connection.socket, contextOf(files.current), clock, (der) => {
      if (!hasRole(der) && !hasName(der, connection.host)) {
        throw new Error(
          `the peer's certificate has neither the URI ${roleUri(service)} nor the name ${connection.host}`,
        );
      }
    }),
  );
}

/** The trust anchor with which a node verifies discovery. */
export type RegistryAnchor =
  /** PEM, from a file on the node. */
  | { readonly kind: 'CA'; readonly caPem: string }
  /**
   * The hex SHA-256 of a CA certificate (DER), from the node's token. Discovery presents that certificate.
   */
  | {
      readonly kind: 'HASH';
      readonly caSha256: string;
      /** Receives the certificate (PEM) that matches the hash, before the first report is sent. */
      readonly onLearned?: (caPem: string) => void;
    };

/**
 * Returns credentials for node reports, without a client certificate. Discovery's certificate must chain to
 * the anchor and contain the URI SAN `slipway:role:discovery`.
 *
 * @throws Error if the anchor's PEM contains no certificate
 */
export function registryCredentials(anchor: RegistryAnchor, clock: Clock = systemClock): ChannelCredentials {
  const contextOf = memoizeLast((caPem: string) =>
    createSecureContext({ minVersion, ...trustOptions(caPem) }),
  );
  let caPem: string | undefined;
  if (anchor.kind === 'CA') {
    caPem = anchor.caPem;
    // Parse it here, because OpenSSL accepts text without a certificate as an empty CA list.
    new X509Certificate(caPem);
    contextOf(caPem);
  }
  const hasRole = roleCheck('discovery');
  return new GuardedCredentials(clock, async (connection) => {
    let { socket } = connection;
    if (caPem === undefined && anchor.kind === 'HASH') {
      const { remoteAddress: host, remotePort: port } = socket;
      caPem = await fetchPinnedCa(socket, anchor.caSha256.toLowerCase(), clock);
      anchor.onLearned?.(caPem);
      // The first connection was unverified and only fetched the CA, so open a new one.
      socket = await dial(host, port, connection.guard);
    }
    return verifiedHandshake(connection, socket, contextOf(caPem ?? ''), clock, (der) => {
      if (!hasRole(der)) {
        throw new Error(`the peer's certificate lacks the URI ${roleUri('discovery')}`);
      }
    });
  });
}

/** Trusts only the given CAs, which may be intermediates. The system's CAs are not used. */
function trustOptions(caPem: string) {
  return { ca: caPem, allowPartialTrustChain: true };
}

/** Caches the result for the most recent input. */
function memoizeLast<T, Result>(compute: (input: T) => Result): (input: T) => Result {
  let last: { readonly input: T; readonly result: Result } | undefined;
  return (input) => {
    if (last?.input !== input) last = { input, result: compute(input) };
    return last.result;
  };
}

function verifiedHandshake(
  { host }: PendingConnection,
  socket: Socket,
  secureContext: SecureContext,
  clock: Clock,
  verify: (der: Buffer) => void,
): Promise<TLSSocket> {
  return clientHandshake(socket, {
    clock,
    timeoutMs: handshakeTimeoutMs,
    tls: {
      secureContext,
      ...(host !== '' && isIP(host) === 0 && { servername: host }),
      // Set explicitly, because NODE_TLS_REJECT_UNAUTHORIZED can change the default.
      rejectUnauthorized: true,
      // Node.js would accept only the host name. `verify` checks the identity instead.
      checkServerIdentity: () => undefined,
    },
    verify: (secured) => {
      if (!secured.authorized) throw new Error('the peer is not verified');
      verify(peerCertificate(secured));
    },
  });
}

/** Returns the PEM of the CA certificate in the peer's chain that matches the hash. */
async function fetchPinnedCa(socket: Socket, caSha256: string, clock: Clock): Promise<string> {
  let found: X509Certificate | undefined;
  const secured = await clientHandshake(socket, {
    clock,
    timeoutMs: handshakeTimeoutMs,
    tls: { secureContext: createSecureContext({ minVersion, ca: [] }), rejectUnauthorized: false },
    verify: (peer) => {
      const der = presentedChain(peer).find((each) => certificateSha256(each) === caSha256);
      if (der === undefined) throw new Error(`the peer presents no certificate with the hash ${caSha256}`);
      found = new X509Certificate(der);
      if (!found.ca) throw new Error(`the certificate with the hash ${caSha256} is not a CA certificate`);
    },
  });
  secured.destroy();
  if (found === undefined) throw new Error('the handshake completed without a certificate check');
  return found.toString();
}

function dial(host: string | undefined, port: number | undefined, guard: SocketGuard): Promise<Socket> {
  return new Promise((resolve, reject) => {
    if (host === undefined || port === undefined) throw new Error('the connection was closed');
    const socket = connect({ host, port, noDelay: true });
    guard.track(socket);
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('the connection was closed')));
    socket.once('connect', () => {
      socket.off('error', reject);
      resolve(socket);
    });
  });
}

function roleUri(service: string): string {
  return `slipway:role:${service}`;
}

/**
 * Caches the last result, because parsing dominates the cost of a connection and the certificate rarely
 * changes.
 */
function roleCheck(service: string): (der: Buffer) => boolean {
  const read = memoizeLast((hex: string) =>
    readCertificate(Buffer.from(hex, 'hex')).names.some(
      ({ kind, value }) => kind === 'URI' && value === roleUri(service),
    ),
  );
  return (der) => read(der.toString('hex'));
}

function hasName(der: Buffer, host: string): boolean {
  if (host === '') return false;
  const certificate = new X509Certificate(der);
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  return certificate.checkHost(host, { subject: 'never' }) !== undefined;
}

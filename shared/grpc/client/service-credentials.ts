// Channel credentials for calls to services. They use TLS 1.3 and verify the service before sending anything.

import { X509Certificate } from 'node:crypto';
import { connect, isIP, type Socket } from 'node:net';
import { createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { type Clock, systemClock } from '../../async/clock.ts';
import { memoizeLast } from '../../memoize-last.ts';
import { readCertificate } from '../../tls/certificate-facts.ts';
import { clientHandshake, minVersion, peerCertificate } from '../../tls/handshake.ts';
import { PeerMonitor } from '../../tls/peer-monitor.ts';
import type { TlsFiles, TlsMaterial } from '../../tls/tls-files.ts';
import { GuardedCredentials, type PendingConnection, type SocketGuard } from './guarded-credentials.ts';
import { PinnedCa, type PinnedCaOptions } from './pinned-ca.ts';

const handshakeTimeoutMs = 10_000;

/**
 * Longer than the usual heartbeat intervals, so that a node's live stream carries no TCP keepalive. It still finds a
 * discovery host that has lost power sooner than the missing heartbeats do.
 */
const nodeTcpKeepaliveMs = 60_000;

/**
 * Returns mutual TLS credentials. The service's certificate must chain to the site's CA and contain either
 * the URI SAN `slipway:role:ROLE` or the dialled name. Each new connection uses the current TLS files. A
 * connection is closed when the service's certificate expires or its CA is removed.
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
  const monitor = new PeerMonitor({
    clock,
    caPem: () => files.current.caPem,
    onDistrusted: (socket) => socket.destroy(),
  });
  return new GuardedCredentials(clock, async (connection) => {
    const material = files.current;
    const secured = await verifiedHandshake(
      connection,
      connection.socket,
      contextOf(material),
      clock,
      (der) => {
        if (!hasRole(der) && !hasName(der, connection.host)) {
          throw new Error(
            `the peer's certificate has neither the URI ${roleUri(service)} nor the name ${connection.host}`,
          );
        }
      },
    );
    monitor.add(secured, material.caPem);
    return secured;
  });
}

/** The trust anchor with which a node verifies discovery. */
export type RegistryAnchor = LocalAnchor & {
  /** If it returns certificates (PEM), a new connection trusts only those. */
  readonly replacement?: () => string | undefined;
};

type LocalAnchor =
  /** PEM, from a file on the node. */
  | { readonly kind: 'CA'; readonly caPem: string }
  /** The pin from the node's token. Discovery presents the certificate. */
  | ({ readonly kind: 'HASH' } & PinnedCaOptions);

/**
 * Returns credentials for node reports, without a client certificate. Discovery's certificate must chain to
 * the anchor and contain the URI SAN `slipway:role:discovery`.
 *
 * @param prepare runs on each new TCP connection before TLS, for example to pass a proxy
 * @throws Error if the anchor's PEM contains no certificate
 */
export function registryCredentials(
  anchor: RegistryAnchor,
  clock: Clock = systemClock,
  prepare?: (socket: Socket) => Promise<void>,
): ChannelCredentials {
  const contextOf = memoizeLast((caPem: string) =>
    createSecureContext({ minVersion, ...trustOptions(caPem) }),
  );
  const hasRole = roleCheck('discovery');
  const handshake = (connection: PendingConnection, socket: Socket, caPem: string) => {
    socket.setKeepAlive(true, nodeTcpKeepaliveMs);
    return verifiedHandshake(connection, socket, contextOf(caPem), clock, (der) => {
      if (!hasRole(der)) throw new Error(`the peer's certificate lacks the URI ${roleUri('discovery')}`);
    });
  };
  if (anchor.kind === 'CA') {
    // Parse it here, because OpenSSL accepts text without a certificate as an empty CA list.
    new X509Certificate(anchor.caPem);
    contextOf(anchor.caPem);
    return new GuardedCredentials(clock, async (connection) => {
      await prepare?.(connection.socket);
      return handshake(connection, connection.socket, anchor.replacement?.() ?? anchor.caPem);
    });
  }
  const pinned = new PinnedCa(anchor);
  return new GuardedCredentials(clock, async (connection) => {
    let { socket } = connection;
    await prepare?.(socket);
    const replacement = anchor.replacement?.();
    if (replacement !== undefined) return handshake(connection, socket, replacement);
    let caPem = pinned.pem;
    if (caPem === undefined) {
      const { remoteAddress: host, remotePort: port } = socket;
      caPem = await pinned.fetch(socket, clock, handshakeTimeoutMs);
      // The first connection was unverified and only fetched the CA, so open a new one.
      socket = await dial(host, port, connection.guard);
      await prepare?.(socket);
    }
    try {
      const secured = await handshake(connection, socket, caPem);
      pinned.verified(caPem);
      return secured;
    } catch (error) {
      pinned.failed(error);
      throw error;
    }
  });
}

/** Returns credentials that accept any peer. Use them only to fetch public data that is signed. */
export function unverifiedCredentials(
  clock: Clock,
  prepare?: (socket: Socket) => Promise<void>,
): ChannelCredentials {
  const secureContext = createSecureContext({ minVersion, ca: [] });
  return new GuardedCredentials(clock, async ({ socket, host }) => {
    await prepare?.(socket);
    const tls = { secureContext, ...sniOptions(host), rejectUnauthorized: false };
    // Reading the certificate clears OpenSSL's error queue, in which a failed verification can leave an entry.
    return clientHandshake(socket, { clock, timeoutMs: handshakeTimeoutMs, tls, verify: peerCertificate });
  });
}

function sniOptions(host: string) {
  return host !== '' && isIP(host) === 0 ? { servername: host } : {};
}

/** Trusts only the given CAs, which may be intermediates. The system's CAs are not used. */
function trustOptions(caPem: string) {
  return { ca: caPem, allowPartialTrustChain: true };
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
      ...sniOptions(host),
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

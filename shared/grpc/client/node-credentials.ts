// Channel credentials for calls to nodes. Nodes have no site certificate, so they are authenticated by the
// hash of their self-signed boot certificate.

import { createSecureContext, type SecureContext } from 'node:tls';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { type Clock, systemClock } from '../../async/clock.ts';
import { clientHandshake, minVersion, peerCertificate } from '../../tls/handshake.ts';
import { certificateSha256 } from '../../trust/report-envelope.ts';
import { GuardedCredentials } from './guarded-credentials.ts';

/**
 * Returns plaintext credentials that any number of channels can share. Closing a channel ends its in-flight
 * calls after 250 ms.
 */
export function insecureNodeCredentials(clock: Clock = systemClock): ChannelCredentials {
  return new GuardedCredentials(clock);
}

export interface PinnedOptions {
  readonly clock?: Clock;
  /** The handshake timeout. Default 5000. */
  readonly handshakeMs?: number;
  /** The certificate to present if the node asks for one. Read for each connection, so reloads apply. */
  readonly clientCertificate?: ClientCertificateSource | undefined;
}

/** Provides the current client certificate. `current` must be a new object after each reload. */
export interface ClientCertificateSource {
  readonly current: ClientCertificate;
}

interface ClientCertificate {
  /** The certificate, followed by any intermediate certificates. */
  readonly certificatePem: string;
  readonly keyPem: string;
}

/** Appears in the error message if the peer's certificate does not match the pin. */
export const pinMismatch = 'another certificate than the pinned one';

/**
 * Returns TLS credentials that accept only the pinned certificate, regardless of its name, issuer and dates.
 * On a mismatch, calls fail with UNAVAILABLE before they are sent, and the message contains
 * {@link pinMismatch}.
 *
 * @param pinned SHA-256 of the certificate's DER, in lower-case hex
 */
export function pinnedNodeCredentials(pinned: string, options: PinnedOptions = {}): ChannelCredentials {
  return hashVerifyingCredentials((hash) => checkPin(hash, pinned), options);
}

/**
 * Returns trust-on-first-use TLS credentials for one channel to a node whose certificate is unknown. The
 * first certificate is accepted and then pinned.
 *
 * @param onFirstCertificate receives the certificate's SHA-256 in lower-case hex, before the first call is
 *   sent
 */
export function learningNodeCredentials(
  onFirstCertificate: (hash: string) => void,
  options: PinnedOptions = {},
): ChannelCredentials {
  let learned: string | undefined;
  return hashVerifyingCredentials((hash) => {
    if (learned !== undefined) checkPin(hash, learned);
    else onFirstCertificate(hash);
    learned = hash;
  }, options);
}

function checkPin(hash: string, pinned: string): void {
  if (hash !== pinned) throw new Error(`${pinMismatch}: expected ${pinned}, got ${hash}`);
}

const defaultHandshakeMs = 5000;

function hashVerifyingCredentials(
  verify: (hash: string) => void,
  options: PinnedOptions,
): ChannelCredentials {
  const { clock = systemClock, handshakeMs = defaultHandshakeMs, clientCertificate } = options;
  return new GuardedCredentials(clock, ({ socket }) =>
    clientHandshake(socket, {
      clock,
      timeoutMs: handshakeMs,
      // The hash check replaces issuer verification. No SNI is sent, because nodes are dialled by IP address.
      tls: { secureContext: secureContextFor(clientCertificate?.current), rejectUnauthorized: false },
      verify: (secured) => verify(certificateSha256(peerCertificate(secured))),
    }),
  );
}

// Contexts are cached because creating one is expensive and every node needs the same one.
let anonymousContext: SecureContext | undefined;
const clientContexts = new WeakMap<ClientCertificate, SecureContext>();

/** The CA list is empty because nodes are pinned, and Node.js would otherwise parse the system's CAs. */
function secureContextFor(client: ClientCertificate | undefined): SecureContext {
  if (client === undefined) {
    anonymousContext ??= createSecureContext({ minVersion, ca: [] });
    return anonymousContext;
  }
  return clientContexts.getOrInsertComputed(client, () =>
    createSecureContext({ minVersion, ca: [], cert: client.certificatePem, key: client.keyPem }),
  );
}

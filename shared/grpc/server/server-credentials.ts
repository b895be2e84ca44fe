// TLS 1.3 server credentials. File-based credentials are reloaded when the files change.

import { constants } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';
import { ServerCredentials } from '@grpc/grpc-js';
import { minVersion } from '../../tls/handshake.ts';
import type { TlsFiles, TlsMaterial } from '../../tls/tls-files.ts';

/** A TLS handshake. @limit grpc The connection is closed. */
const defaultHandshakeMs = 10_000;

/**
 * Credentials for service listeners, which request a client certificate. A missing or invalid certificate
 * does not fail the handshake, but the caller gets no roles.
 */
export function mutualServerCredentials(files: TlsFiles): ServerCredentials {
  return new FileCredentials(files, true, ({ certificatePem, keyPem, caPem }) => ({
    cert: certificatePem,
    key: keyPem,
    ca: caPem,
    allowPartialTrustChain: true,
  }));
}

/**
 * Credentials for discovery's node listener. They present the chain including its root, and request no client
 * certificate.
 */
export function anchoredServerCredentials(files: TlsFiles): ServerCredentials {
  return new FileCredentials(files, false, ({ chainToRootPem, keyPem }) => ({
    cert: chainToRootPem,
    key: keyPem,
    ca: noAuthorities,
  }));
}

/** Credentials for an agent, from an in-memory PEM certificate and key. */
export function fixedServerCredentials(
  certificatePem: string,
  keyPem: string,
  handshakeMs = defaultHandshakeMs,
): ServerCredentials {
  return new TlsCredentials(false, { cert: certificatePem, key: keyPem, ca: noAuthorities }, handshakeMs);
}

/**
 * Credentials for an agent that authenticates its callers. As with {@link mutualServerCredentials}, a missing
 * or invalid client certificate does not fail the handshake.
 *
 * @param caPem the CAs that client certificates are verified against
 */
export function verifyingServerCredentials(
  certificatePem: string,
  keyPem: string,
  caPem: string,
): ServerCredentials {
  return new TlsCredentials(true, {
    cert: certificatePem,
    key: keyPem,
    ca: caPem,
    allowPartialTrustChain: true,
  });
}

class TlsCredentials extends ServerCredentials {
  constructor(requestCert: boolean, context: SecureContextOptions, handshakeTimeout = defaultHandshakeMs) {
    super({ requestCert, rejectUnauthorized: false, handshakeTimeout }, withSecureDefaults(context));
  }

  override _equals(other: ServerCredentials): boolean {
    return this === other;
  }

  protected update(context: SecureContextOptions): void {
    this.updateSecureContextOptions(withSecureDefaults(context));
  }
}

class FileCredentials extends TlsCredentials {
  constructor(files: TlsFiles, requestCert: boolean, read: (material: TlsMaterial) => SecureContextOptions) {
    super(requestCert, read(files.current));
    files.onChange((material) => this.update(read(material)));
  }
}

/** An empty CA list for servers that verify no clients. Without it, Node.js would load the system's CAs. */
const noAuthorities: string[] = [];

/**
 * Disables session tickets. A resumed session is not verified again, so a client could keep access after its
 * certificate expired or its CA was removed.
 */
function withSecureDefaults(context: SecureContextOptions): SecureContextOptions {
  return { ...context, minVersion, secureOptions: constants.SSL_OP_NO_TICKET };
}

// Derives roles from client certificates. The TLS handshake verifies the chain. Validity is checked again on
// every call, because a connection can outlive its certificate.

import { status } from '@grpc/grpc-js';
import { LRUCache } from 'lru-cache';
import type { Clock } from '../../async/clock.js';
import { type CertificateFacts, readCertificate } from '../../tls/certificate-facts.js';
import { compileRoles, type Role, type RolePatterns } from '../../tls/roles.js';
import { RpcError } from '../errors.js';
import type { Authenticator } from './access.js';
import type { AuthContext } from './peer-name.js';

interface CachedCertificate extends CertificateFacts {
  readonly roles: ReadonlySet<Role>;
}

/** Only a few services and operators have certificates. */
const maxCachedCertificates = 100;

/**
 * Creates an authenticator that requires a currently valid certificate with the clientAuth extended key
 * usage.
 *
 * @throws Error if a role pattern is invalid
 */
export function certificateAuthenticator(patterns: RolePatterns, clock: Clock): Authenticator {
  const rolesOf = compileRoles(patterns);
  const cache = new LRUCache<string, CachedCertificate>({ max: maxCachedCertificates });

  const lookUp = (der: Buffer, fingerprint: string): CachedCertificate => {
    const cached = cache.get(fingerprint);
    if (cached !== undefined) return cached;
    const facts = parseCertificate(der);
    const entry = { ...facts, roles: rolesOf(facts.names) };
    cache.set(fingerprint, entry);
    return entry;
  };

  return {
    rolesOf: (context) => {
      const certificate = peerCertificate(context);
      const facts = lookUp(certificate.raw, certificate.fingerprint256);
      const now = clock.now();
      if (!facts.usages.has('clientAuth')) {
        throw unauthenticated('the certificate lacks the extended key usage clientAuth');
      }
      if (now > facts.notAfter) {
        throw unauthenticated(`the certificate expired at ${new Date(facts.notAfter).toISOString()}`);
      }
      if (now < facts.notBefore) {
        throw unauthenticated(
          `the certificate is not valid before ${new Date(facts.notBefore).toISOString()}`,
        );
      }
      return facts.roles;
    },
  };
}

function parseCertificate(der: Buffer): CertificateFacts {
  try {
    return readCertificate(der);
  } catch {
    throw unauthenticated('the certificate cannot be read');
  }
}

/** grpc-js exposes the certificate only if the handshake verified it. */
function peerCertificate(context: AuthContext) {
  const certificate = context?.sslPeerCertificate;
  if (certificate !== undefined) return certificate;
  throw unauthenticated(
    'a valid client certificate is required: it must be issued by a CA that this service trusts, be within its ' +
      'validity period and have the extended key usage clientAuth',
  );
}

function unauthenticated(message: string): RpcError {
  return new RpcError(status.UNAUTHENTICATED, message, { reason: 'CERTIFICATE_INVALID' });
}

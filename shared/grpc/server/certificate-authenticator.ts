// Derives roles from client certificates. The TLS handshake verifies the chain. Validity and revocation are
// checked on every call, because a connection can outlive its certificate.

import { X509Certificate } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { LRUCache } from 'lru-cache';
import type { Clock } from '../../async/clock.ts';
import { type CertificateFacts, readCertificate } from '../../tls/certificate-facts.ts';
import type { RevokedKeys } from '../../tls/revoked-keys.ts';
import { compileRoles, type Role, type RolePatterns } from '../../tls/roles.ts';
import { keySha256 } from '../../trust/ca-pin.ts';
import { RpcError } from '../errors.ts';
import type { Authenticator } from './access.ts';
import type { AuthContext } from './peer-name.ts';

interface CachedCertificate extends CertificateFacts {
  readonly roles: ReadonlySet<Role>;
  readonly keyHash: string;
}

/** Only a few services and operators have certificates. */
const maxCachedCertificates = 100;

/**
 * Creates an authenticator that requires a currently valid certificate with the clientAuth extended key
 * usage.
 *
 * @throws Error if a role pattern is invalid
 */
export function certificateAuthenticator(
  patterns: RolePatterns,
  clock: Clock,
  revoked?: RevokedKeys,
): Authenticator {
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
      if (!revoked?.has(facts.keyHash)) return facts.roles;
      // Otherwise an operator could permanently cut the provisioners off from discovery and from each other.
      if (facts.roles.has('provisioner')) return new Set<Role>(['provisioner']);
      throw certificateRevoked();
    },
  };
}

/** Returns the error for a caller whose key is revoked. */
export function certificateRevoked(): RpcError {
  const message = 'the certificate has been revoked; ask an operator of the site for a new one';
  return new RpcError(status.UNAUTHENTICATED, message, { reason: 'CERTIFICATE_REVOKED' });
}

function parseCertificate(der: Buffer): Omit<CachedCertificate, 'roles'> {
  try {
    return { ...readCertificate(der), keyHash: keySha256(new X509Certificate(der)) };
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

// The groups by which TLS connections agree on keys (RFC 8446, section 4.2.7). One may cost ten times as much as another,
// and there is a connection for each node and each report.

import tls from 'node:tls';

/** Those that may be named. OpenSSL knows more, and takes some with which no handshake of TLS 1.3 succeeds. */
export const groupNames: readonly string[] = ['X25519', 'P-256', 'P-384', 'P-521', 'X448', 'X25519MLKEM768'];

/** @returns whether each is one of {@link groupNames}, and the OpenSSL of this Node.js takes them as a list */
export function areGroups(names: readonly string[]): boolean {
  if (!names.every((name) => groupNames.includes(name))) return false;
  try {
    tls.createSecureContext({ ecdhCurve: listOf(names), ca: [] });
    return true;
  } catch {
    return false;
  }
}

/**
 * Has this process offer and accept these groups and no others. To be called before any credentials are made.
 *
 * @param names the preferred one first; none: as the system's OpenSSL configuration has it
 */
export function useGroups(names: readonly string[]): void {
  tls.DEFAULT_ECDH_CURVE = listOf(names);
}

function listOf(names: readonly string[]): string {
  return names.join(':') || 'auto';
}

// The groups by which TLS connections agree on keys (RFC 8446, section 4.2.7). One may cost ten times as much as another,
// and there is a connection for each node and each report.

import tls from 'node:tls';

/** By the version: to try a name that OpenSSL does not know leaves an error behind, of which the next use of a key fails. */
const hasMlKem = process.versions.openssl.localeCompare('3.5', 'en', { numeric: true }) >= 0;

/** Those that may be named. OpenSSL knows more, and takes some with which no handshake of TLS 1.3 succeeds. */
export const groupNames: readonly string[] = [
  'X25519',
  'P-256',
  'P-384',
  'P-521',
  'X448',
  ...(hasMlKem ? ['X25519MLKEM768'] : []),
];

/** @returns whether each is one of {@link groupNames}, and none is there twice */
export function areValidGroups(names: readonly string[]): boolean {
  return names.every((name) => groupNames.includes(name)) && new Set(names).size === names.length;
}

/**
 * Has this process offer and accept these groups and no others. To be called before any credentials are made.
 *
 * @param names the preferred one first; none: as the system's OpenSSL configuration has it
 */
export function useGroups(names: readonly string[]): void {
  tls.DEFAULT_ECDH_CURVE = names.join(':') || 'auto';
}

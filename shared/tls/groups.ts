// Configures TLS key exchange groups (RFC 8446, section 4.2.7). Their CPU cost varies tenfold, which matters
// because every node and every report needs a connection.

import tls from 'node:tls';

/**
 * Detected by version, because probing an unknown group leaves an OpenSSL error that fails the next key
 * operation.
 */
const hasMlKem = process.versions.openssl.localeCompare('3.5', 'en', { numeric: true }) >= 0;

/** The allowed groups. OpenSSL accepts more, but some of them do not work with TLS 1.3. */
export const groupNames: readonly string[] = [
  'X25519',
  'P-256',
  'P-384',
  'P-521',
  'X448',
  ...(hasMlKem ? ['X25519MLKEM768'] : []),
];

/** Returns whether all names are in {@link groupNames} and none is repeated. */
export function areValidGroups(names: readonly string[]): boolean {
  return names.every((name) => groupNames.includes(name)) && new Set(names).size === names.length;
}

/**
 * Restricts this process to the given groups. Call it before creating any credentials.
 *
 * @param names in order of preference. If empty, the system's OpenSSL configuration applies.
 */
export function useGroups(names: readonly string[]): void {
  tls.DEFAULT_ECDH_CURVE = names.join(':') || 'auto';
}

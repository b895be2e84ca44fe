// Defines the audience and the limits of the JWT with which a machine joins a site.

import type { KeyFingerprint } from './node-key.ts';

/** The JWT that a machine presents to join. @limit join The JWT is rejected. */
export const maxJoinJwtBytes = 16 * 1024;
export const compactJwtPattern = /^[\w-]+\.[\w-]+\.[\w-]*$/;

/**
 * The run time of `join_command`, during which it occupies one of the provisioner's `workers`.
 * @limit join The command fails.
 */
export const joinCommandTimeoutMs = 20_000;

export const joinRuleNamePattern = /^[a-z0-9][\w.-]{0,62}$/i;
export const joinRuleNameRule = 'a name of 1 to 63 letters, digits, dots, hyphens and underscores';

/**
 * Returns the audience that ties a JWT to one site and one machine. It needs no escaping in a URL or a shell.
 *
 * @param caKeySha256 the hex SHA-256 of the public key of the site's CA
 */
export function joinAudience(caKeySha256: string, nodeKey: KeyFingerprint): string {
  const hash = Buffer.from(nodeKey.slice('SHA256:'.length), 'base64').toString('hex');
  return `slipway:${caKeySha256}:${hash}`;
}

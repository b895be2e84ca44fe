// Validates host names in certificate requests.

import { isIPv4 } from 'node:net';

const maxLength = 253;
/** Letters, digits and hyphens (RFC 1123), plus underscores because identities may contain them. */
const label = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/i;

/**
 * Accepts up to 253 characters in labels of up to 63, with an optional trailing dot. Rejects wildcards and IP
 * addresses.
 */
export function isHostName(text: string): boolean {
  const name = text.endsWith('.') ? text.slice(0, -1) : text;
  return name.length <= maxLength && name.split('.').every((part) => label.test(part)) && !isIPv4(name);
}

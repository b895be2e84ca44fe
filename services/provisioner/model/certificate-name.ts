// Validates and normalises the names that an issued certificate can have.

import { isIPv4, isIPv6 } from 'node:net';

/** Letters, digits and hyphens (RFC 1123), plus underscores because identities may contain them. */
const label = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/i;

/**
 * Returns a DNS name or wildcard in lower case without a trailing dot, or an IP address in its shortest form. A wildcard
 * is a whole first label, followed by at least two others.
 *
 * @returns undefined for any other text
 */
export function canonicalName(text: string): string | undefined {
  if (isIPv4(text)) return text;
  if (isIPv6(text)) return text.includes('%') ? undefined : new URL(`http://[${text}]`).hostname.slice(1, -1);
  const name = text.replace(/\.$/, '');
  const labels = name.split('.');
  if (labels[0] === '*' && labels.length > 2) labels.shift();
  // A numeric last label is a mistyped address, such as 10.0.0.256.
  const valid = name.length <= 253 && labels.every((each) => label.test(each)) && !/(^|\.)\d+$/.test(name);
  return valid ? name.toLowerCase() : undefined;
}

// Normalises the address of a peer as people type it: without a port, or as a URL.

import { AddressError, formatHostPort, isIpv6, parseHostPort, parseIp } from './addresses.ts';

export const defaultPorts = { reports: 7410, discovery: 7412, provisioner: 7420, agent: 7430 } as const;

/** The scheme is ignored, because the TLS settings decide whether a connection is encrypted. */
const url = /^(?:(?:https?|grpcs?|tcp):\/\/|dns:\/\/\/)([^/]*)\/?$/i;

/**
 * Returns `host:port`, with IPv6 in brackets.
 *
 * @param defaultPort if undefined, the port is required
 * @throws AddressError if the address is invalid or has port 0
 */
export function normaliseAddress(text: string, defaultPort?: number): string {
  const trimmed = text.trim();
  const bare = url.exec(trimmed)?.[1] ?? trimmed;
  const portless = defaultPort === undefined ? undefined : hostWithoutPort(bare);
  const address = portless === undefined ? bare : formatHostPort(portless, defaultPort ?? 0);
  if (parseHostPort(address).port === 0) throw new AddressError(`${address}: port 0 cannot be dialled`);
  return address;
}

/** Like {@link normaliseAddress}, but returns the error. */
export function tryNormaliseAddress(text: string, defaultPort?: number): string | AddressError {
  try {
    return normaliseAddress(text, defaultPort);
  } catch (error) {
    if (error instanceof AddressError) return error;
    throw error;
  }
}

/**
 * Removes the prefix length from an interface address such as `10.0.0.11/24`, and puts IPv6 in brackets. Other text,
 * including a network such as `10.0.0.0/24`, is unchanged.
 */
export function withoutPrefixLength(text: string): string {
  const [, host = '', length] = /^([\da-f.:]+)\/(\d{1,3})$/i.exec(text) ?? [];
  const bits =
    parseIp(host)
      ?.toByteArray()
      .map((byte) => byte.toString(2).padStart(8, '0'))
      .join('') ?? '';
  const hostBits = bits.slice(Number(length));
  // A point-to-point link has no network address (RFC 3021).
  const isHost = Number(length) <= bits.length && (hostBits.length <= 1 || hostBits.includes('1'));
  if (bits === '' || !isHost) return text;
  return isIpv6(host) ? `[${host}]` : host;
}

function hostWithoutPort(text: string): string | undefined {
  if (/^[\w.-]+$/.test(text)) return /^\d+$/.test(text) ? undefined : text;
  const bracketed = /^\[(.*)\]$/.exec(text)?.[1];
  if (bracketed !== undefined) return isIpv6(bracketed) ? bracketed : undefined;
  // In ::1:7410, the last group could be a port.
  const mayHavePort = isIpv6(/^(.*):\d+$/.exec(text)?.[1] ?? '');
  return isIpv6(text) && !mayHavePort ? text : undefined;
}

// Restricts the addresses that Slipway dials. Reported addresses are untrusted, so without this check a node could
// direct Slipway at any reachable service (SSRF).

import type ipaddr from 'ipaddr.js';
import { messageOf } from '../errors.ts';
import { AddressError, formatHostPort, type HostPort, parseHostPort, parseIp } from './addresses.ts';

/** A range of IP addresses. */
export type Cidr = readonly [address: ipaddr.IPv4 | ipaddr.IPv6, bits: number];

/**
 * Parses CIDR notation such as `10.0.0.0/8`. A bare address matches only itself.
 *
 * @throws AddressError
 */
export function parseCidr(text: string): Cidr {
  const [, host = '', bitsText] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const address = parseIp(host);
  const maxBits = address?.kind() === 'ipv4' ? 32 : 128;
  const bits = bitsText === undefined ? maxBits : Number(bitsText);
  if (address === undefined || bits > maxBits) {
    throw new AddressError(
      `${JSON.stringify(text)} is not a valid network: use CIDR notation, such as 10.0.0.0/8 or fd00::/8`,
    );
  }
  return [address, bits];
}

/**
 * Checks whether an IP address may be dialled. Unspecified, link-local, multicast and broadcast addresses are
 * always refused. Loopback must be listed in `networks`, and so must any other address unless the list is empty.
 *
 * @param ip without brackets; an IPv4-mapped address is treated as IPv4
 * @returns a human-readable reason for refusing, or undefined if the address is allowed
 */
export function dialRefusal(ip: string, networks: readonly Cidr[]): string | undefined {
  const address = parseIp(ip);
  if (address === undefined) return `${JSON.stringify(ip)} is not an IP address`;
  const kind = refusedKinds[address.range()];
  if (kind !== undefined) return `${address} is ${kind} and is never dialled`;
  const listed = networks.some((network) => contains(network, address));
  if (address.range() === 'loopback' && !listed) {
    return `${address} is a loopback address and node_networks does not list it`;
  }
  if (networks.length > 0 && !listed) return `${address} is outside node_networks`;
  return undefined;
}

/**
 * Checks the source address of a node that calls home. Nothing dials it, so an empty list allows any address.
 *
 * @returns a human-readable reason for refusing, or undefined if the address is allowed
 */
export function sourceRefusal(ip: string, networks: readonly Cidr[]): string | undefined {
  const address = parseIp(ip);
  if (address === undefined) return `${JSON.stringify(ip)} is not an IP address`;
  if (networks.length === 0 || networks.some((network) => contains(network, address))) return undefined;
  return `${address} is outside node_networks`;
}

const refusedKinds: Readonly<Record<string, string | undefined>> = {
  unspecified: 'an unspecified address',
  linkLocal: 'a link-local address',
  multicast: 'a multicast address',
  broadcast: 'a broadcast address',
};

function contains([network, bits]: Cidr, address: ipaddr.IPv4 | ipaddr.IPv6): boolean {
  return network.kind() === address.kind() && address.match(network, bits);
}

/** Resolves a host name to all of its IP addresses. Rejects if there are none. */
export type Lookup = (host: string) => Promise<readonly string[]>;

export type DialTarget =
  /** `address` is IP and port, IPv6 in brackets. */
  | { readonly ok: true; readonly ip: string; readonly port: number; readonly address: string }
  | {
      readonly ok: false;
      /** Respectively: a malformed address, a failed DNS lookup, or no address that the policy allows. */
      readonly kind: 'INVALID' | 'UNRESOLVED' | 'REFUSED';
      /** Human-readable. */
      readonly message: string;
    };

/**
 * Resolves `host:port` to an allowed IP address and port. Dial the returned address and not the name, which could
 * resolve differently a moment later (DNS rebinding).
 */
export async function resolveDialable(
  address: string,
  networks: readonly Cidr[],
  lookup: Lookup,
): Promise<DialTarget> {
  let parsed: HostPort;
  try {
    parsed = parseHostPort(address);
  } catch (error) {
    if (!(error instanceof AddressError)) throw error;
    return { ok: false, kind: 'INVALID', message: error.message };
  }
  const { host, port } = parsed;
  if (port === 0) return { ok: false, kind: 'INVALID', message: `${JSON.stringify(address)} has port 0` };
  const found = parseIp(host) === undefined ? await resolveName(host, lookup) : [host];
  if (typeof found === 'string') return { ok: false, kind: 'UNRESOLVED', message: found };
  let refusal = `${host} has no address`;
  for (const ip of found) {
    const why = dialRefusal(ip, networks);
    if (why === undefined) {
      const plain = `${parseIp(ip)}`;
      return { ok: true, ip: plain, port, address: formatHostPort(plain, port) };
    }
    refusal = why;
  }
  return { ok: false, kind: 'REFUSED', message: refusal };
}

async function resolveName(host: string, lookup: Lookup): Promise<readonly string[] | string> {
  try {
    return await lookup(host);
  } catch (error) {
    return `${host} does not resolve: ${messageOf(error)}`;
  }
}

// Builds targets for stock grpc-js clients.

import { formatHostPort, isIpv6, parseHostPort } from '../../shared/net/addresses.ts';

/**
 * Converts an IP address and port to a grpc-js target that needs no DNS lookup.
 *
 * @throws AddressError if the address is not host:port
 */
export function ipTarget(address: string): string {
  const { host, port } = parseHostPort(address);
  return `${isIpv6(host) ? 'ipv6' : 'ipv4'}:${formatHostPort(host, port)}`;
}

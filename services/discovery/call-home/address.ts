// Derives the address of a node that calls home from the source of its stream.

import { callHomePort, isCallHome } from '../../../shared/model/route.ts';
import { formatHostPort } from '../../../shared/net/addresses.ts';
import { type Cidr, type DialTarget, sourceRefusal } from '../../../shared/net/dial-policy.ts';
import { type Boot, isSameBoot } from '../model/boot.ts';
import type { Lease } from '../registry/lease.ts';

/**
 * A boot keeps its first address, because NAT or a load balancer may give each connection another source. A new
 * address would look like a second machine.
 *
 * @param lease the identity's current lease, if any
 */
export function callHomeAddress(
  boot: Boot,
  peerIp: string,
  lease: Lease | undefined,
  networks: readonly Cidr[],
): DialTarget {
  const message = sourceRefusal(peerIp, networks);
  if (message !== undefined) return { ok: false, kind: 'REFUSED', message };
  const isKnown = lease !== undefined && isSameBoot(lease, boot) && isCallHome(lease.address);
  const address = isKnown ? lease.address : formatHostPort(peerIp, callHomePort);
  return { ok: true, ip: peerIp, port: callHomePort, address };
}

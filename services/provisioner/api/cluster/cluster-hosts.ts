// ListHosts for a cluster: merges the pages of all members. A page token is an identity, so it is valid everywhere.

import { status } from '@grpc/grpc-js';
import {
  Host,
  type ListHostsRequest,
  type ListHostsResponse,
} from '../../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import { countFitting, encodePageToken, pageSizeOf } from '../../../../shared/grpc/pages.ts';
import { PeerError } from './peers.ts';
import { livePeers, type RoutedCall } from './routed-call.ts';

/** @throws RpcError UNAVAILABLE with the reason MEMBER_UNREACHABLE, instead of returning an incomplete list */
export async function listClusterHosts(call: RoutedCall<ListHostsResponse>): Promise<ListHostsResponse> {
  const { membership } = call;
  // The local handler validates the request.
  const own = withOwner(await call.here(), membership.self.name);
  const size = pageSizeOf((call.request as ListHostsRequest).pageSize) ?? 0;
  const isOwner = (host: Host) => membership.ownerOf(host.identity)?.name === host.owner;
  for (;;) {
    try {
      const others = await Promise.all(
        livePeers(membership).map(async (member) => withOwner(await call.at(member), member.name)),
      );
      return mergePages([own, ...others], size, isOwner);
    } catch (error) {
      if (!(error instanceof PeerError)) throw error;
      if (await call.mayRetry()) continue;
      const message = `cannot list the hosts of ${error.message}; run "slipway cluster" to check the members`;
      throw new RpcError(status.UNAVAILABLE, message, { reason: 'MEMBER_UNREACHABLE' });
    }
  }
}

function withOwner(page: ListHostsResponse, owner: string): ListHostsResponse {
  return { ...page, hosts: page.hosts.map((host) => ({ ...host, owner })) };
}

/** @param isOwner selects the record to keep if two members list a host, as they can while it moves */
export function mergePages(
  pages: readonly ListHostsResponse[],
  size: number,
  isOwner: (host: Host) => boolean,
): ListHostsResponse {
  // Beyond the end of an incomplete page, some of that member's hosts would be missing.
  const ends = pages.flatMap(({ hosts, nextPageToken }) => (nextPageToken === '' ? [] : hosts.slice(-1)));
  const [limit] = ends.map(({ identity }) => identity).sort();
  const byIdentity = new Map<string, Host>();
  for (const host of pages.flatMap(({ hosts }) => hosts)) {
    const isInRange = limit === undefined || host.identity <= limit;
    if (isInRange && (!byIdentity.has(host.identity) || isOwner(host))) byIdentity.set(host.identity, host);
  }
  const sorted = [...byIdentity.values()].sort((a, b) => (a.identity < b.identity ? -1 : 1));
  const count = countFitting(sorted.slice(0, size), (host) => Host.encode(host).finish().length);
  const hosts = sorted.slice(0, count);
  const isLast = limit === undefined && count === sorted.length;
  return { hosts, nextPageToken: isLast ? '' : encodePageToken(hosts.at(-1)?.identity ?? '') };
}

// Executes a call about one host or webhook on the member that owns it.

import { status } from '@grpc/grpc-js';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import { partitionOf } from '../../model/partition.ts';
import { webhookNamePattern } from '../../model/webhook.ts';
import { identityArgument } from '../arguments.ts';
import type { Route } from '../rpcs.ts';
import { isUnknownRpc, PeerError } from './peers.ts';
import type { Cluster, RoutedCall } from './routed-call.ts';

type OwnerRoute = Extract<Route<unknown>, { to: 'OWNER' }>;

/** Returns the normalised identity. It is undefined if there is none or it is invalid, which the handler reports. */
export function keyOf(route: OwnerRoute, request: unknown): string | undefined {
  const key = route.identity(request);
  if (route.about === 'webhook') return webhookNamePattern.test(key ?? '') ? key : undefined;
  return identityArgument.safeParse(key).data;
}

/** Reads need no lease, so that operators can inspect hosts during a database outage. */
export function isExecutableHere(
  { membership, webhooks }: Cluster,
  route: OwnerRoute,
  key: string | undefined,
): boolean {
  if (key === undefined) return true;
  if (route.about === 'webhook') return route.changes ? webhooks.owns(key) : webhooks.isAssigned(key);
  return route.changes ? membership.owns(key) : membership.isAssigned(partitionOf(key));
}

/**
 * Waits for a takeover if the host has no reachable owner.
 *
 * @throws RpcError from the handler; UNAVAILABLE with the reason NO_OWNER or OWNER_LOST; FAILED_PRECONDITION with
 *   MEMBER_TOO_OLD
 */
export async function callOwner(call: RoutedCall, route: OwnerRoute): Promise<unknown> {
  const { membership, cluster } = call;
  const key = keyOf(route, call.request);
  const labelled = (response: unknown, owner: string) => route.label?.(response, owner) ?? response;
  const subject = `${route.about ?? 'host'} ${key}`;
  const command = route.about === 'webhook' ? 'webhooks' : subject;
  let cause: string;
  do {
    if (key === undefined) return call.here();
    if (isExecutableHere(cluster, route, key)) return labelled(await call.here(), membership.self.name);
    const owner = (route.about === 'webhook' ? cluster.webhooks : membership).ownerOf(key);
    if (owner === undefined || owner.instance === membership.self.instance) {
      cause = membership.suspendedReason ?? 'its partition is moving to another member';
      continue;
    }
    try {
      return labelled(await call.at(owner), owner.name);
    } catch (error) {
      if (!(error instanceof PeerError)) throw error;
      if (isUnknownRpc(error)) {
        const message = `${subject} belongs to member ${owner.name}, whose release lacks this call; upgrade it`;
        throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'MEMBER_TOO_OLD' });
      }
      if (route.changes && !error.notExecuted) {
        const message = `the result for ${subject} is unknown, because its owner did not answer: ${error.message}; run "slipway ${command}" before you retry`;
        throw new RpcError(status.UNAVAILABLE, message, { reason: 'OWNER_LOST' });
      }
      cause = error.message;
    }
  } while (await call.mayRetry());
  const message = `${subject} has no available owner: ${cause}; run "slipway cluster" to check the members`;
  throw new RpcError(status.UNAVAILABLE, message, { reason: 'NO_OWNER' });
}

// Makes this member's services answer for the whole cluster, according to the table in ../rpcs.ts.

import type { handleUnaryCall } from '@grpc/grpc-js';
import { unary } from '../../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../../shared/grpc/server/server.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { OperatorPause } from '../../cycle/queue/pause.ts';
import { type Route, rpcs } from '../rpcs.ts';
import { listClusterHosts } from './cluster-hosts.ts';
import { getClusterStatus } from './cluster-status.ts';
import type { LocalMethod } from './local-method.ts';
import {
  changeClusterPause,
  listClusterAuthorities,
  listClusterOperators,
  listClusterPending,
  listClusterProblems,
  listClusterWebhooks,
  pauseFollower,
  revokeInCluster,
} from './merged-calls.ts';
import { callOwner } from './owner-call.ts';
import { type PeerParts, peerService } from './peer-service.ts';
import { type Cluster, RoutedCall } from './routed-call.ts';

const mergers = {
  STATUS: getClusterStatus,
  HOSTS: listClusterHosts,
  PAUSE: changeClusterPause,
  REVOKE: revokeInCluster,
  OPERATORS: listClusterOperators,
  WEBHOOKS: listClusterWebhooks,
  PENDING: listClusterPending,
  PROBLEMS: listClusterProblems,
  AUTHORITIES: listClusterAuthorities,
} as const;

/** The components that other members call directly. */
export interface MemberParts extends PeerParts {
  readonly pause: OperatorPause;
}

/** Returns the services with routing added, and the service through which members call each other. */
export function clusterApi(
  services: readonly ServedService[],
  cluster: Cluster,
  { pause, ...parts }: MemberParts,
  log: Logger,
): ServedService[] {
  const methods = new Map<string, LocalMethod>();
  const routed = services.map((service) => {
    const implementation = { ...service.implementation };
    for (const [name, definition] of Object.entries(service.definition)) {
      const route = rpcs.get(definition.path)?.route as Route<unknown> | undefined;
      if (route === undefined || route.to === 'ANY') continue;
      const method = { definition, route, handler: implementation[name] as LocalMethod['handler'] };
      const isPause = route.to === 'ALL' && route.merge === 'PAUSE';
      methods.set(definition.path, isPause ? { ...method, handler: pauseFollower(pause, log) } : method);
      implementation[name] = routingHandler(method, cluster, log);
    }
    return { ...service, implementation };
  });
  return [...routed, peerService(methods, cluster, parts, log)];
}

function routingHandler(
  method: LocalMethod,
  cluster: Cluster,
  log: Logger,
): handleUnaryCall<unknown, unknown> {
  const { route } = method;
  return (call, callback) =>
    unary<unknown, unknown>(log, (_request, context) => {
      const routed = new RoutedCall<never>(cluster, method, call, context);
      return route.to === 'OWNER' ? callOwner(routed, route) : mergers[route.merge](routed);
    })(call, callback);
}

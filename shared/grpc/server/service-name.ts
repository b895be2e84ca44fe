// Reads the name of a gRPC service from its definition.

import type { ServiceDefinition } from '@grpc/grpc-js';

/** Returns a service's full name, such as `slipway.node.v1.NodeAgentService`. */
export function serviceName(definition: ServiceDefinition): string {
  return Object.values(definition)[0]?.path.split('/')[1] ?? '';
}

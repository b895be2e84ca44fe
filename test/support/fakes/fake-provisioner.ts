// Scriptable fakes of the provisioner and discovery services, served over real gRPC on loopback.

import type { ServerCredentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import {
  type NodeDiscoveryServiceServer,
  NodeDiscoveryServiceService,
} from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import {
  type ProvisioningEventServiceServer,
  ProvisioningEventServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import {
  type FleetServiceServer,
  FleetServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  type PlanServiceServer,
  PlanServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import {
  type ProvisionerServiceServer,
  ProvisionerServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  type RolloutServiceServer,
  RolloutServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { unary, unimplemented } from '../../../shared/grpc/server/handler.ts';
import { type RunningServer, type ServedService, startServer } from '../../../shared/grpc/server/server.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';

export interface FakeServices {
  readonly provisioner?: Partial<ProvisionerServiceServer>;
  readonly fleet?: Partial<FleetServiceServer>;
  readonly plan?: Partial<PlanServiceServer>;
  readonly rollouts?: Partial<RolloutServiceServer>;
  readonly events?: Partial<ProvisioningEventServiceServer>;
  readonly discovery?: Partial<NodeDiscoveryServiceServer>;
  readonly listen?: string;
  readonly credentials?: ServerCredentials;
}

/** Serves the services on one port until the test ends. Methods without a handler return UNIMPLEMENTED. */
export async function startFakeServices(given: FakeServices): Promise<RunningServer> {
  const server = await startServer({
    listen: given.listen ?? '127.0.0.1:0',
    log: silentLogger(),
    services: [
      openService(ProvisionerServiceService, given.provisioner ?? {}),
      openService(FleetServiceService, given.fleet ?? {}),
      openService(PlanServiceService, given.plan ?? {}),
      openService(RolloutServiceService, given.rollouts ?? {}),
      openService(ProvisioningEventServiceService, given.events ?? {}),
      openService(NodeDiscoveryServiceService, given.discovery ?? {}),
    ],
    ...(given.credentials && { credentials: given.credentials }),
  });
  onTestFinished(() => server.stop(0));
  return server;
}

/** Returns a unary handler and the list of requests that it receives. */
export function answering<Req, Res>(
  answer: (request: Req) => Res | Promise<Res>,
): { readonly handler: ReturnType<typeof unary<Req, Res>>; readonly requests: Req[] } {
  const requests: Req[] = [];
  const handler = unary<Req, Res>(silentLogger(), (request) => {
    requests.push(request);
    return answer(request);
  });
  return { handler, requests };
}

function openService(definition: ServedService['definition'], given: object): ServedService {
  const names = Object.entries(definition).map(
    ([method, { path }]) => [method, path.slice(path.lastIndexOf('/') + 1)] as const,
  );
  const missing = Object.fromEntries(names.map(([method, name]) => [method, unimplemented(name)]));
  return {
    definition,
    implementation: { ...missing, ...given },
    access: Object.fromEntries(names.map(([, name]) => [name, 'OPEN'])),
  };
}

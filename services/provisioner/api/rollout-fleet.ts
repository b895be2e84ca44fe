// Lets rollouts call this provisioner's own API, so that each request is routed and logged like the operator's own.

import { FleetServiceService as fleet } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { ProvisionerServiceService as provisioner } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { obstacleOf } from '../../../shared/grpc/obstacle.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { rolloutCaller } from '../model/rollout-caller.ts';
import type { RolloutFleet } from '../updates/rollouts/context.ts';
import { callOwnApi } from './cluster/local-method.ts';

/** UpdateNode accepts no longer wait. */
const maxUpdateWaitMs = 86_400_000;

/** @param services the services with the cluster's routing */
export function rolloutFleet(services: readonly ServedService[]): RolloutFleet {
  const send: RolloutFleet['send'] = async (rollout, { identity, ifBootId, fingerprint, revision }) => {
    const { id, force, allowRemoval } = rollout;
    const call = callOwnApi(services, rollout.resumedBy || rollout.startedBy);
    const request = { identity, address: '', ifBootId };
    const wait = toDuration(Math.min(rollout.waitMs, maxUpdateWaitMs));
    switch (rollout.operation) {
      case 'PROVISION':
        return call(provisioner.provisionHost, { identity, address: '', force }).then(() => '');
      case 'REPROVISION':
        return call(provisioner.reprovisionHost, { ...request, force }).then(() => '');
      case 'RESTART':
        return (await call(fleet.restartNode, request)).bootId;
      case 'SHUTDOWN':
        return call(fleet.shutdownNode, request).then(() => '');
      case 'UPDATE':
        return (
          await call(fleet.updateNode, {
            identity,
            force,
            revision,
            wait,
            fingerprint,
            allowRemoval,
            rollout: id,
          })
        ).runId;
    }
  };
  return {
    send: (...args) =>
      send(...args).catch((error: unknown) => {
        if (error instanceof RpcError) return { reason: error.reason, message: error.message };
        throw error;
      }),
    cancelUpdate: ({ id }, identity, runId) =>
      callOwnApi(services, rolloutCaller(id))(fleet.cancelUpdate, { identity, runId }).then(
        ({ cancelled }) => cancelled,
      ),
    obstacle: async (operation) =>
      obstacleOf(await callOwnApi(services, '')(provisioner.getStatus, {}), operation === 'UPDATE'),
  };
}

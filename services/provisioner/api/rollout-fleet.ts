// Lets rollouts call this provisioner's own API, so that each request is routed and logged like the operator's own.

import { FleetServiceService as fleet } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { ProvisionerServiceService as provisioner } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { obstacleOf } from '../../../shared/grpc/obstacle.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import { toDuration } from '../../../shared/grpc/time.js';
import type { ProfileSource } from '../configuration/profiles/profile-source.js';
import type { RolloutFleet } from '../updates/rollouts/batch.js';
import { callOwnApi } from './cluster/local-method.js';
import type { RecordReader } from './node-records.js';

export interface RolloutFleetOptions {
  /** The services with the cluster's routing. */
  readonly services: readonly ServedService[];
  readonly records: RecordReader;
  readonly profiles: Pick<ProfileSource, 'current' | 'awaitReload'> | undefined;
}

/** UpdateNode accepts no longer wait. */
const maxUpdateWaitMs = 86_400_000;

export function rolloutFleet({ services, records, profiles }: RolloutFleetOptions): RolloutFleet {
  const send: RolloutFleet['send'] = async (rollout, identity, ifBootId) => {
    const { force, revision } = rollout;
    const call = callOwnApi(services, rollout.resumedBy || rollout.startedBy);
    const request = { identity, address: '', ifBootId };
    const wait = toDuration(Math.min(rollout.waitMs, maxUpdateWaitMs));
    switch (rollout.operation) {
      case 'PROVISION':
        return call(provisioner.provisionHost, { identity, address: '', force }).then(() => '');
      case 'REPROVISION':
        return call(provisioner.reprovisionHost, request).then(() => '');
      case 'RESTART':
        return (await call(fleet.restartNode, request)).bootId;
      case 'SHUTDOWN':
        return call(fleet.shutdownNode, request).then(() => '');
      case 'UPDATE':
        return (await call(fleet.updateNode, { identity, force, revision, wait })).runId;
    }
  };
  return {
    records: (identities) => records.list({ identities }, '', identities.length),
    send: (...args) =>
      send(...args).catch((error: unknown) => {
        if (error instanceof RpcError) return { reason: error.reason, message: error.message };
        throw error;
      }),
    cancelUpdate: ({ resumedBy, startedBy }, identity, runId) =>
      callOwnApi(services, resumedBy || startedBy)(fleet.cancelUpdate, { identity, runId }).then(
        ({ cancelled }) => cancelled,
        () => false,
      ),
    obstacle: async () => obstacleOf(await callOwnApi(services, '')(provisioner.getStatus, {})),
    revision: () => profiles?.current.revision ?? '',
  };
}

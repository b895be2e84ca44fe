// Declares each RPC of the provisioner: who may call it, its limits, and which member of a cluster executes it.

import type { ServiceDefinition } from '@grpc/grpc-js';
import { RefusalServiceService } from '../../../shared/gen/slipway/discovery/v1/refusals.js';
import { AuthorityServiceService } from '../../../shared/gen/slipway/provisioner/v1/authorities.js';
import { BackupServiceService } from '../../../shared/gen/slipway/provisioner/v1/backup.js';
import { ChangeServiceService } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { PeerServiceService } from '../../../shared/gen/slipway/provisioner/v1/cluster.js';
import { ProvisioningEventServiceService } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { FleetServiceService } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { IdentityServiceService } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import { InspectionServiceService } from '../../../shared/gen/slipway/provisioner/v1/inspection.js';
import { OperatorServiceService } from '../../../shared/gen/slipway/provisioner/v1/operators.js';
import { PlanServiceService } from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import { ProvisionerServiceService } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { RevisionServiceService } from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { RolloutServiceService } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { SecretServiceService } from '../../../shared/gen/slipway/provisioner/v1/secrets.js';
import { TokenServiceService } from '../../../shared/gen/slipway/provisioner/v1/tokens.js';
import { WebhookServiceService } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import type { Access } from '../../../shared/grpc/server/access.js';
import type { MethodLimits } from '../../../shared/grpc/server/call-limits.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import { maxRolloutRequestBytes } from '../../../shared/model/rollout-limits.js';
import { refusalReaders } from '../../../shared/refusals/refusal-service.js';

export type Route<Request, Response = unknown> =
  /** The member that received the call answers it, from the shared stores. */
  | { readonly to: 'ANY' }
  /** Every member takes part, and `merge` names the function that coordinates them. */
  | {
      readonly to: 'ALL';
      readonly merge:
        | 'STATUS'
        | 'HOSTS'
        | 'PAUSE'
        | 'WEBHOOKS'
        | 'PENDING'
        | 'PROBLEMS'
        | 'REVOKE'
        | 'OPERATORS'
        | 'AUTHORITIES';
    }
  /**
   * The host's owner executes the call. A call that `changes` something needs the owner's lease, and is not repeated
   * if it may have been executed. If `identity` returns undefined, any member answers.
   */
  | {
      readonly to: 'OWNER';
      readonly changes: boolean;
      /** Set if `identity` returns the name of a webhook, whose owner then executes the call. */
      readonly about?: 'webhook';
      identity(request: Request): string | undefined;
      /** Adds the owner's name to the response. */
      label?(response: Response, owner: string): Response;
    };

interface Rpc<Request = never, Response = unknown> {
  readonly access: Access;
  readonly limits?: MethodLimits;
  readonly route: Route<Request, Response>;
}

/** Returns a service's RPCs with their paths. The type makes an undeclared RPC a compile error. */
function declare<Service extends ServiceDefinition>(
  service: Service,
  table: {
    readonly [Method in keyof Service]: Rpc<
      ReturnType<Service[Method]['requestDeserialize']>,
      ReturnType<Service[Method]['responseDeserialize']>
    >;
  },
): [string, Rpc][] {
  return Object.entries(service).map(([method, { path }]) => [path, table[method] as Rpc]);
}

const readers = ['viewer', 'operator'] as const;
const operators = ['operator'] as const;
const admins = ['admin'] as const;

/** Each watch buffers up to about 100 kB while its subscriber is not reading. */
export const maxWatches = 1000;
/** A reply that is not being read holds up to 1 MiB. */
const paged = { maxCalls: 128 } as const;
/** Each call may wait for a node or for the store. */
const dialling = { maxCalls: 256, maxRequestBytes: 64 << 10 } as const;
const revisionUpload = { maxCalls: 8, maxRequestBytes: 65 << 20 } as const;
const changeRequest = { maxCalls: 16, maxRequestBytes: maxRolloutRequestBytes } as const;

const identity = (request: { readonly identity: string }) => request.identity;
const any = { to: 'ANY' } as const;
const read = { to: 'OWNER', changes: false, identity } as const;
const change = { to: 'OWNER', changes: true, identity } as const;
const webhook = { about: 'webhook', identity: ({ name }: { readonly name: string }) => name } as const;

/** By path. */
export const rpcs: ReadonlyMap<string, Rpc> = new Map([
  ...declare(ProvisionerServiceService, {
    getStatus: { access: readers, route: { to: 'ALL', merge: 'STATUS' } },
    listHosts: { access: readers, limits: paged, route: { to: 'ALL', merge: 'HOSTS' } },
    getHost: {
      access: readers,
      route: {
        ...read,
        label: ({ host, ...rest }, owner) => ({ ...rest, host: host && { ...host, owner } }),
      },
    },
    pause: { access: operators, route: { to: 'ALL', merge: 'PAUSE' } },
    resume: { access: operators, route: { to: 'ALL', merge: 'PAUSE' } },
    provisionHost: { access: operators, limits: dialling, route: change },
    reprovisionHost: { access: operators, limits: dialling, route: change },
    forgetMember: { access: operators, route: any },
    releaseHost: { access: operators, route: change },
    testHelper: {
      access: operators,
      route: { ...read, identity: ({ input }) => (input?.$case === 'identity' ? input.value : undefined) },
    },
  }),
  ...declare(FleetServiceService, {
    listNodeRecords: { access: readers, limits: paged, route: any },
    getFleetTotals: { access: readers, limits: paged, route: any },
    getFleetHealth: { access: readers, limits: paged, route: any },
    restartNode: { access: operators, limits: dialling, route: change },
    shutdownNode: { access: operators, limits: dialling, route: change },
    updateNode: { access: operators, limits: dialling, route: change },
    cancelUpdate: { access: operators, limits: dialling, route: change },
    getHookOutput: { access: admins, limits: dialling, route: change },
  }),
  ...declare(InspectionServiceService, {
    listNodeProblems: { access: readers, limits: paged, route: { to: 'ALL', merge: 'PROBLEMS' } },
    getDelivery: { access: readers, limits: paged, route: any },
    listProfileInputs: { access: operators, limits: { maxCalls: 16 }, route: any },
  }),
  ...declare(BackupServiceService, {
    exportStore: { access: operators, limits: { maxCalls: 4 }, route: any },
    recordBackup: { access: operators, limits: { maxCalls: 4 }, route: any },
  }),
  ...declare(PlanServiceService, {
    planNodes: { access: operators, limits: { maxCalls: 16 }, route: any },
  }),
  ...declare(RevisionServiceService, {
    listRevisions: { access: readers, limits: paged, route: any },
    getRevisionFiles: { access: operators, limits: { maxCalls: 8 }, route: any },
    proposeRevision: { access: admins, limits: revisionUpload, route: any },
    planCandidate: { access: admins, limits: { maxCalls: 16 }, route: any },
    publishRevision: { access: admins, limits: { maxCalls: 16, maxRequestBytes: 64 << 10 }, route: any },
  }),
  ...declare(ChangeServiceService, {
    proposeUndo: { access: admins, limits: { maxCalls: 8, maxRequestBytes: 64 << 10 }, route: any },
    planChange: { access: admins, limits: changeRequest, route: any },
    applyChange: { access: admins, limits: changeRequest, route: any },
    getChange: { access: readers, limits: paged, route: any },
    listChanges: { access: readers, limits: paged, route: any },
    stopChange: { access: operators, limits: dialling, route: any },
  }),
  ...declare(SecretServiceService, {
    setSecret: { access: admins, limits: { maxCalls: 32, maxRequestBytes: 512 << 10 }, route: any },
    listSecrets: { access: admins, limits: paged, route: any },
    deleteSecret: { access: admins, limits: dialling, route: any },
  }),
  ...declare(AuthorityServiceService, {
    getAuthorities: { access: readers, limits: paged, route: any },
    listServiceAuthorities: {
      access: operators,
      limits: { maxCalls: 16 },
      route: { to: 'ALL', merge: 'AUTHORITIES' },
    },
    approveAuthorities: { access: operators, limits: dialling, route: any },
  }),
  ...declare(RolloutServiceService, {
    startRollout: {
      access: operators,
      limits: { maxCalls: 64, maxRequestBytes: maxRolloutRequestBytes },
      route: any,
    },
    uploadRollout: { access: operators, limits: { maxCalls: 64 }, route: any },
    getRollout: { access: readers, limits: paged, route: any },
    listRollouts: { access: readers, limits: paged, route: any },
    listUntouchedNodes: { access: readers, limits: paged, route: any },
    stopRollout: { access: operators, limits: dialling, route: any },
    resumeRollout: { access: operators, limits: dialling, route: any },
  }),
  ...declare(IdentityServiceService, {
    listIdentities: { access: readers, limits: paged, route: any },
    listPendingMachines: { access: readers, limits: paged, route: { to: 'ALL', merge: 'PENDING' } },
    approveIdentity: { access: operators, limits: dialling, route: change },
    retireIdentity: { access: operators, limits: dialling, route: change },
    forgetIdentity: { access: operators, limits: dialling, route: change },
    allowRebind: { access: operators, limits: dialling, route: change },
    openEnrolment: { access: operators, limits: dialling, route: any },
  }),
  ...declare(OperatorServiceService, {
    revokeOperator: { access: operators, limits: dialling, route: { to: 'ALL', merge: 'REVOKE' } },
    listRevokedOperators: { access: readers, limits: paged, route: any },
    listOperators: { access: readers, limits: paged, route: { to: 'ALL', merge: 'OPERATORS' } },
    recordOperators: { access: operators, limits: { maxCalls: 16, maxRequestBytes: 1 << 20 }, route: any },
  }),
  ...declare(TokenServiceService, {
    getNodeSettings: { access: admins, route: any },
    getJoinRule: { access: operators, limits: dialling, route: any },
    issueToken: { access: admins, limits: dialling, route: any },
    listTokens: { access: admins, limits: paged, route: any },
    revokeTokens: { access: admins, limits: dialling, route: { to: 'ALL', merge: 'REVOKE' } },
  }),
  ...declare(ProvisioningEventServiceService, {
    watchEvents: { access: readers, limits: { maxCalls: maxWatches, reason: 'WATCHES_LIMIT' }, route: any },
    listEvents: { access: readers, limits: paged, route: any },
  }),
  ...declare(WebhookServiceService, {
    listWebhooks: { access: readers, limits: paged, route: { to: 'ALL', merge: 'WEBHOOKS' } },
    // Each test opens a connection to a receiver.
    testWebhook: { access: operators, limits: { maxCalls: 16 }, route: { ...read, ...webhook } },
    skipWebhookEvent: { access: operators, route: { ...change, ...webhook } },
  }),
  ...declare(RefusalServiceService, { listRefusals: { access: refusalReaders, route: read } }),
  ...declare(PeerServiceService, {
    // The member that forwards a call has applied that RPC's own limits.
    forward: { access: ['provisioner'], limits: { maxCalls: 1024, maxRequestBytes: 128 << 10 }, route: any },
    getSettings: { access: ['provisioner'], route: any },
    planShare: { access: ['provisioner'], limits: { maxCalls: 256, maxRequestBytes: 1 << 20 }, route: any },
    loadCandidate: { access: ['provisioner'], limits: revisionUpload, route: any },
    surveyNodes: {
      access: ['provisioner'],
      limits: { maxCalls: 1024, maxRequestBytes: 2 << 20 },
      route: any,
    },
  }),
]);

/** Returns the service with the access rules and limits of its RPCs. */
export function served(
  definition: ServiceDefinition,
  implementation: ServedService['implementation'],
): ServedService {
  const access: Record<string, Access> = {};
  const limits: Record<string, MethodLimits> = {};
  for (const { path } of Object.values(definition)) {
    const [name, rpc] = [path.slice(path.lastIndexOf('/') + 1), rpcs.get(path)];
    if (rpc !== undefined) access[name] = rpc.access;
    if (rpc?.limits !== undefined) limits[name] = rpc.limits;
  }
  return { definition, implementation, access, limits };
}

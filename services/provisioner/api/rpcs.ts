// Declares each RPC of the provisioner: who may call it, its limits, and which member of a cluster executes it.

import type { ServiceDefinition } from '@grpc/grpc-js';
import { RefusalServiceService } from '../../../shared/gen/slipway/discovery/v1/refusals.ts';
import { AuthorityServiceService } from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import { BackupServiceService } from '../../../shared/gen/slipway/provisioner/v1/backup.ts';
import { ChangeServiceService } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { PeerServiceService } from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { ProvisioningEventServiceService } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { FleetServiceService } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { IdentityServiceService } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { InspectionServiceService } from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { OperatorServiceService } from '../../../shared/gen/slipway/provisioner/v1/operators.ts';
import { PlanServiceService } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { ProvisionerServiceService } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RevisionServiceService } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { RolloutServiceService } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { SecretServiceService } from '../../../shared/gen/slipway/provisioner/v1/secrets.ts';
import { TokenServiceService } from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { WebhookServiceService } from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import type { Access } from '../../../shared/grpc/server/access.ts';
import type { MethodLimits } from '../../../shared/grpc/server/call-limits.ts';
import type { Permission } from '../../../shared/grpc/server/permission.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { maxRolloutRequestBytes } from '../../../shared/model/rollout-limits.ts';
import { refusalReaders } from '../../../shared/refusals/refusal-service.ts';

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
  readonly permission: Permission;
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

/** The manual shows each of these with its roles and RPCs. An admin also has the operator role. */
const may = {
  readFleet: {
    access: readers,
    allows: 'Read the status, the nodes, their facts and the names of their files',
  },
  readHistory: {
    access: readers,
    allows: 'Read events, rollouts, changes, the history of revisions and the state of webhooks',
  },
  readAccess: { access: readers, allows: 'List bound names, pending machines, operators and the CAs' },
  listRefusals: { access: refusalReaders, allows: 'List the refused machines' },
  controlSite: {
    access: operators,
    allows: 'Pause and resume the site, forget a cluster member, and test or advance a webhook',
  },
  controlNodes: { access: operators, allows: 'Provision, update, restart and shut down nodes' },
  controlRollouts: { access: operators, allows: 'Start, stop and resume rollouts, and stop a change' },
  inspectContent: {
    access: operators,
    allows: "Plan, test the helper, and read the nodes' inputs and the published profiles",
  },
  manageNames: {
    access: operators,
    allows: 'Approve, retire and forget names, open enrolment, and read a join rule',
  },
  manageOperators: {
    access: operators,
    allows: "Record certificates and tokens, and revoke any certificate, including an admin's",
  },
  rotateCas: { access: operators, allows: 'Check the services and start the renewals in a CA rotation' },
  backUp: { access: operators, allows: 'Export the whole store for a backup' },
  publish: { access: admins, allows: 'Publish profiles, and apply and undo changes' },
  manageSecrets: { access: admins, allows: 'Set, list and delete stored secrets' },
  manageTokens: { access: admins, allows: 'Create user data, and issue, list and revoke tokens' },
  readHookOutput: { access: admins, allows: "Read a hook's withheld output, which can contain secrets" },
  callMember: {
    access: ['provisioner'],
    allows: "Call another member of the cluster. This also needs that member's token from the database",
  },
} satisfies Record<string, Permission>;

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
    getStatus: { permission: may.readFleet, route: { to: 'ALL', merge: 'STATUS' } },
    listHosts: { permission: may.readFleet, limits: paged, route: { to: 'ALL', merge: 'HOSTS' } },
    getHost: {
      permission: may.readFleet,
      route: {
        ...read,
        label: ({ host, ...rest }, owner) => ({ ...rest, host: host && { ...host, owner } }),
      },
    },
    pause: { permission: may.controlSite, route: { to: 'ALL', merge: 'PAUSE' } },
    resume: { permission: may.controlSite, route: { to: 'ALL', merge: 'PAUSE' } },
    provisionHost: { permission: may.controlNodes, limits: dialling, route: change },
    reprovisionHost: { permission: may.controlNodes, limits: dialling, route: change },
    forgetMember: { permission: may.controlSite, route: any },
    releaseHost: { permission: may.controlNodes, route: change },
    testHelper: {
      permission: may.inspectContent,
      route: { ...read, identity: ({ input }) => (input?.$case === 'identity' ? input.value : undefined) },
    },
  }),
  ...declare(FleetServiceService, {
    listNodeRecords: { permission: may.readFleet, limits: paged, route: any },
    getFleetTotals: { permission: may.readFleet, limits: paged, route: any },
    getFleetHealth: { permission: may.readFleet, limits: paged, route: any },
    restartNode: { permission: may.controlNodes, limits: dialling, route: change },
    shutdownNode: { permission: may.controlNodes, limits: dialling, route: change },
    updateNode: { permission: may.controlNodes, limits: dialling, route: change },
    cancelUpdate: { permission: may.controlNodes, limits: dialling, route: change },
    getHookOutput: { permission: may.readHookOutput, limits: dialling, route: change },
  }),
  ...declare(InspectionServiceService, {
    listNodeProblems: { permission: may.readFleet, limits: paged, route: { to: 'ALL', merge: 'PROBLEMS' } },
    getDelivery: { permission: may.readFleet, limits: paged, route: any },
    listProfileInputs: { permission: may.inspectContent, limits: { maxCalls: 16 }, route: any },
  }),
  ...declare(BackupServiceService, {
    exportStore: { permission: may.backUp, limits: { maxCalls: 4 }, route: any },
    recordBackup: { permission: may.backUp, limits: { maxCalls: 4 }, route: any },
  }),
  ...declare(PlanServiceService, {
    planNodes: { permission: may.inspectContent, limits: { maxCalls: 16 }, route: any },
  }),
  ...declare(RevisionServiceService, {
    listRevisions: { permission: may.readHistory, limits: paged, route: any },
    getRevisionFiles: { permission: may.inspectContent, limits: { maxCalls: 8 }, route: any },
    proposeRevision: { permission: may.publish, limits: revisionUpload, route: any },
    planCandidate: { permission: may.publish, limits: { maxCalls: 16 }, route: any },
    publishRevision: {
      permission: may.publish,
      limits: { maxCalls: 16, maxRequestBytes: 64 << 10 },
      route: any,
    },
  }),
  ...declare(ChangeServiceService, {
    proposeUndo: { permission: may.publish, limits: { maxCalls: 8, maxRequestBytes: 64 << 10 }, route: any },
    planChange: { permission: may.publish, limits: changeRequest, route: any },
    applyChange: { permission: may.publish, limits: changeRequest, route: any },
    getChange: { permission: may.readHistory, limits: paged, route: any },
    listChanges: { permission: may.readHistory, limits: paged, route: any },
    stopChange: { permission: may.controlRollouts, limits: dialling, route: any },
  }),
  ...declare(SecretServiceService, {
    setSecret: {
      permission: may.manageSecrets,
      limits: { maxCalls: 32, maxRequestBytes: 512 << 10 },
      route: any,
    },
    listSecrets: { permission: may.manageSecrets, limits: paged, route: any },
    deleteSecret: { permission: may.manageSecrets, limits: dialling, route: any },
  }),
  ...declare(AuthorityServiceService, {
    getAuthorities: { permission: may.readAccess, limits: paged, route: any },
    listServiceAuthorities: {
      permission: may.rotateCas,
      limits: { maxCalls: 16 },
      route: { to: 'ALL', merge: 'AUTHORITIES' },
    },
    approveAuthorities: { permission: may.rotateCas, limits: dialling, route: any },
  }),
  ...declare(RolloutServiceService, {
    startRollout: {
      permission: may.controlRollouts,
      limits: { maxCalls: 64, maxRequestBytes: maxRolloutRequestBytes },
      route: any,
    },
    uploadRollout: { permission: may.controlRollouts, limits: { maxCalls: 64 }, route: any },
    getRollout: { permission: may.readHistory, limits: paged, route: any },
    listRollouts: { permission: may.readHistory, limits: paged, route: any },
    listUntouchedNodes: { permission: may.readHistory, limits: paged, route: any },
    stopRollout: { permission: may.controlRollouts, limits: dialling, route: any },
    resumeRollout: { permission: may.controlRollouts, limits: dialling, route: any },
  }),
  ...declare(IdentityServiceService, {
    listIdentities: { permission: may.readAccess, limits: paged, route: any },
    listPendingMachines: {
      permission: may.readAccess,
      limits: paged,
      route: { to: 'ALL', merge: 'PENDING' },
    },
    approveIdentity: { permission: may.manageNames, limits: dialling, route: change },
    retireIdentity: { permission: may.manageNames, limits: dialling, route: change },
    forgetIdentity: { permission: may.manageNames, limits: dialling, route: change },
    allowRebind: { permission: may.manageNames, limits: dialling, route: change },
    openEnrolment: { permission: may.manageNames, limits: dialling, route: any },
  }),
  ...declare(OperatorServiceService, {
    revokeOperator: {
      permission: may.manageOperators,
      limits: dialling,
      route: { to: 'ALL', merge: 'REVOKE' },
    },
    listRevokedOperators: { permission: may.readAccess, limits: paged, route: any },
    listOperators: { permission: may.readAccess, limits: paged, route: { to: 'ALL', merge: 'OPERATORS' } },
    recordOperators: {
      permission: may.manageOperators,
      limits: { maxCalls: 16, maxRequestBytes: 1 << 20 },
      route: any,
    },
  }),
  ...declare(TokenServiceService, {
    getNodeSettings: { permission: may.manageTokens, route: any },
    getJoinRule: { permission: may.manageNames, limits: dialling, route: any },
    issueToken: { permission: may.manageTokens, limits: dialling, route: any },
    recordToken: { permission: may.manageOperators, limits: dialling, route: any },
    listTokens: { permission: may.manageTokens, limits: paged, route: any },
    revokeTokens: { permission: may.manageTokens, limits: dialling, route: { to: 'ALL', merge: 'REVOKE' } },
  }),
  ...declare(ProvisioningEventServiceService, {
    watchEvents: {
      permission: may.readHistory,
      limits: { maxCalls: maxWatches, reason: 'WATCHES_LIMIT' },
      route: any,
    },
    listEvents: { permission: may.readHistory, limits: paged, route: any },
  }),
  ...declare(WebhookServiceService, {
    listWebhooks: { permission: may.readHistory, limits: paged, route: { to: 'ALL', merge: 'WEBHOOKS' } },
    // Each test opens a connection to a receiver.
    testWebhook: { permission: may.controlSite, limits: { maxCalls: 16 }, route: { ...read, ...webhook } },
    skipWebhookEvent: { permission: may.controlSite, route: { ...change, ...webhook } },
  }),
  ...declare(RefusalServiceService, { listRefusals: { permission: may.listRefusals, route: read } }),
  ...declare(PeerServiceService, {
    // The member that forwards a call has applied that RPC's own limits.
    forward: {
      permission: may.callMember,
      limits: { maxCalls: 1024, maxRequestBytes: 128 << 10 },
      route: any,
    },
    getSettings: { permission: may.callMember, route: any },
    planShare: {
      permission: may.callMember,
      limits: { maxCalls: 256, maxRequestBytes: 1 << 20 },
      route: any,
    },
    loadCandidate: { permission: may.callMember, limits: revisionUpload, route: any },
    surveyNodes: {
      permission: may.callMember,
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
    const name = path.slice(path.lastIndexOf('/') + 1);
    const rpc = rpcs.get(path);
    if (rpc !== undefined) access[name] = rpc.permission.access;
    if (rpc?.limits !== undefined) limits[name] = rpc.limits;
  }
  return { definition, implementation, access, limits };
}

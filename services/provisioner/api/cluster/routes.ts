// Lists which member of a cluster executes each RPC.

import type { ServiceDefinition } from '@grpc/grpc-js';
import type { RefusalServiceService } from '../../../../shared/gen/slipway/discovery/v1/refusals.js';
import type { FleetServiceService } from '../../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type {
  ProvisionerServiceService,
  TestHelperRequest,
} from '../../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { WebhookServiceService } from '../../../../shared/gen/slipway/provisioner/v1/webhooks.js';

export type Route<Request, Response = unknown> =
  /** The member that received the call answers it, from the shared stores. */
  | { readonly to: 'ANY' }
  /** Every member takes part, and `merge` names the function that coordinates them. */
  | { readonly to: 'ALL'; readonly merge: 'STATUS' | 'HOSTS' | 'PAUSE' }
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

/** The type makes an RPC without a route a compile error. */
export type Routes<Service extends ServiceDefinition> = {
  readonly [Method in keyof Service]: Route<
    ReturnType<Service[Method]['requestDeserialize']>,
    ReturnType<Service[Method]['responseDeserialize']>
  >;
};

const identity = (request: { readonly identity: string }) => request.identity;
const any = { to: 'ANY' } as const;
const read = { to: 'OWNER', changes: false, identity } as const;
const change = { to: 'OWNER', changes: true, identity } as const;

const provisioner: Routes<typeof ProvisionerServiceService> = {
  getStatus: { to: 'ALL', merge: 'STATUS' },
  listHosts: { to: 'ALL', merge: 'HOSTS' },
  getHost: { ...read, label: ({ host, ...rest }, owner) => ({ ...rest, host: host && { ...host, owner } }) },
  pause: { to: 'ALL', merge: 'PAUSE' },
  resume: { to: 'ALL', merge: 'PAUSE' },
  provisionHost: change,
  reprovisionHost: change,
  releaseHost: change,
  testHelper: {
    ...read,
    identity: ({ input }: TestHelperRequest) => (input?.$case === 'identity' ? input.value : undefined),
  },
};

const fleet: Routes<typeof FleetServiceService> = {
  listNodeRecords: any,
  getFleetTotals: any,
  restartNode: change,
  shutdownNode: change,
};

const refusals: Routes<typeof RefusalServiceService> = { listRefusals: read };

const webhook = { about: 'webhook', identity: ({ name }: { readonly name: string }) => name } as const;

const webhooks: Routes<typeof WebhookServiceService> = {
  listWebhooks: any,
  testWebhook: { ...read, ...webhook },
  skipWebhookEvent: { ...change, ...webhook },
};

/** Routes by service name. Any member answers the calls of other services. */
export const routes: Readonly<Record<string, Readonly<Record<string, Route<never>>>>> = {
  'slipway.provisioner.v1.ProvisionerService': provisioner,
  'slipway.provisioner.v1.FleetService': fleet,
  'slipway.provisioner.v1.WebhookService': webhooks,
  'slipway.discovery.v1.RefusalService': refusals,
};

// Implements slipway.provisioner.v1.ProvisionerService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { type Clock, systemClock } from '../../../shared/async/clock.ts';
import { TimeSlicer } from '../../../shared/async/time-slicer.ts';
import {
  type GetHostRequest,
  type ListHostsRequest,
  type PauseResponse,
  type ProvisionerServiceServer,
  ProvisionerServiceService,
  type ProvisionHostRequest,
  type ReleaseHostRequest,
  type ReprovisionHostRequest,
  type ResumeResponse,
  type StoreRestores,
  type TestHelperRequest,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { Authenticator } from '../../../shared/grpc/server/access.ts';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { RefusalReader } from '../../../shared/refusals/refusal-service.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { Membership } from '../cluster/membership.ts';
import type { ProfileSource } from '../content/profiles/profile-source.ts';
import { type OperatorPause, PauseNotKeptError, PauseNotSharedError } from '../cycle/queue/pause.ts';
import type { NodeKeys } from '../identity/bindings/node-keys.ts';
import { type Lineage, restoresIn } from '../model/lineage.ts';
import type { SiteWatch } from '../monitoring/diagnosis/site-watch.ts';
import type { Overview } from '../monitoring/status/overview.ts';
import type { OperatorControl } from '../operator/operator-control.ts';
import type { HistoryLoader } from '../state/records/history.ts';
import { parseRequest } from './arguments.ts';
import { callerOf, describeCaller, noRevisionError } from './control-status.ts';
import { toPauseStatus } from './convert-pause.ts';
import { toStatus } from './convert-status.ts';
import { forgetMember } from './forget-member.ts';
import { getHost } from './get-host.ts';
import { toWireBinding } from './identity-service.ts';
import { listHosts } from './list-hosts.ts';
import { provisionHost, releaseHost, stopNode } from './node-commands.ts';
import { served } from './rpcs.ts';
import { testHelper } from './test-helper.ts';
import { hostWithRefusals, statusWithRefusals } from './with-refusals.ts';

/** The characters of a pause or resume message. @limit runs `INVALID_ARGUMENT`. */
const maxMessageLength = 1024;

const messageSchema = z.object({
  message: z.string().refine((message) => [...message].length <= maxMessageLength, {
    error: ({ input }) =>
      `has ${[...String(input)].length} characters; at most ${maxMessageLength} are allowed`,
  }),
});

export interface ProvisionerServiceOptions {
  readonly pause: OperatorPause;
  readonly overview: Overview;
  readonly control: OperatorControl;
  readonly loadHistory: HistoryLoader;
  readonly site: Pick<SiteWatch, 'current'>;
  /** Undefined without TLS. */
  readonly authenticator?: Authenticator | undefined;
  readonly refusals?: RefusalReader;
  readonly nodeKeys?: Pick<NodeKeys, 'bindings' | 'status' | 'joinRules'>;
  readonly profiles?: Pick<ProfileSource, 'current'> | undefined;
  readonly lineage?: { readonly current: Lineage };
  readonly membership?: Pick<Membership, 'forget'>;
  readonly log: Logger;
  readonly clock?: Clock;
}

/** Creates the provisioner service. */
export function provisionerService(options: ProvisionerServiceOptions): ServedService {
  const { pause, overview, control, loadHistory, nodeKeys, log, clock = systemClock } = options;
  const bindingOf = (identity: Identity) => {
    const binding = nodeKeys?.bindings.get(identity);
    return binding && toWireBinding(identity, binding, nodeKeys ?? {}, clock.now());
  };
  const timeSlicer = new TimeSlicer(clock);
  const pauseHandler = (apply: (by: string, message: string) => Promise<void>) =>
    unary(log, async (request: { message: string }, context: CallContext) => {
      const { message } = parseRequest(messageSchema, request);
      await apply(callerOf(context), message).catch(rethrowAsRpcError);
      return { pause: toPauseStatus(pause.record) } satisfies PauseResponse & ResumeResponse;
    });
  const implementation: ProvisionerServiceServer = {
    getStatus: unary(log, async (_, context) => ({
      ...(await statusWithRefusals(options.refusals, () => toStatus(overview.status()))),
      nodeKeys: nodeKeys?.status(),
      restores: toRestores(options.lineage?.current ?? []),
      caller: describeCaller(context, options.authenticator),
    })),
    listHosts: unary(log, (request: ListHostsRequest, { signal }) =>
      timeSlicer.run(() => {
        signal.throwIfAborted();
        return listHosts(overview.hosts, request);
      }),
    ),
    getHost: unary(log, (request: GetHostRequest) =>
      hostWithRefusals(options.refusals, request.identity, () =>
        getHost(overview, loadHistory, options.site, request, bindingOf, clock),
      ),
    ),
    pause: pauseHandler((by, message) => pause.pause(by, message)),
    resume: pauseHandler((by, message) => pause.resume(by, message)),
    provisionHost: unary(log, (request: ProvisionHostRequest, context) =>
      provisionHost(control, request, context),
    ),
    reprovisionHost: unary(log, async (request: ReprovisionHostRequest, context) => {
      // The node would stay in provisioning mode.
      const whyNone = options.profiles?.current.whyNone;
      if (whyNone !== undefined) throw noRevisionError('reprovision a node', whyNone);
      const { runId, message, restartingInMs: ms } = await stopNode(control, 'REPROVISION', request, context);
      return { runId, message, restartingIn: ms === undefined ? undefined : toDuration(ms) };
    }),
    releaseHost: unary(log, (request: ReleaseHostRequest, context) => releaseHost(control, request, context)),
    testHelper: unary(log, (request: TestHelperRequest, context) => testHelper(control, request, context)),
    forgetMember: unary(log, (request: unknown, context) => forgetMember(options, request, context)),
  };
  return served(ProvisionerServiceService, implementation);
}

function toRestores(lineage: Lineage): StoreRestores | undefined {
  const ids = restoresIn(lineage);
  return ids.length === 0 ? undefined : { ids };
}

function rethrowAsRpcError(error: unknown): never {
  if (error instanceof PauseNotSharedError) {
    throw new RpcError(status.UNAVAILABLE, error.message, { reason: 'DATABASE_UNAVAILABLE', cause: error });
  }
  if (!(error instanceof PauseNotKeptError)) throw error;
  throw new RpcError(status.DATA_LOSS, error.message, { reason: 'PAUSE_NOT_KEPT', cause: error });
}

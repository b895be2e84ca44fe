// Implements slipway.provisioner.v1.ProvisionerService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { type Clock, systemClock } from '../../../shared/async/clock.js';
import { TimeSlicer } from '../../../shared/async/time-slicer.js';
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
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import type { Authenticator } from '../../../shared/grpc/server/access.js';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import { toDuration } from '../../../shared/grpc/time.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { RefusalReader } from '../../../shared/refusals/refusal-service.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import type { Membership } from '../cluster/membership.js';
import type { ProfileSource } from '../content/profiles/profile-source.js';
import { type OperatorPause, PauseNotKeptError, PauseNotSharedError } from '../cycle/queue/pause.js';
import type { NodeKeys } from '../identity/bindings/node-keys.js';
import { type Lineage, restoresIn } from '../model/lineage.js';
import type { SiteWatch } from '../monitoring/diagnosis/site-watch.js';
import type { Overview } from '../monitoring/status/overview.js';
import type { OperatorControl } from '../operator/operator-control.js';
import type { HistoryLoader } from '../state/records/history.js';
import { parseRequest } from './arguments.js';
import { callerOf, describeCaller, noRevisionError } from './control-status.js';
import { toPauseStatus } from './convert-pause.js';
import { toStatus } from './convert-status.js';
import { forgetMember } from './forget-member.js';
import { getHost } from './get-host.js';
import { toWireBinding } from './identity-service.js';
import { listHosts } from './list-hosts.js';
import { provisionHost, releaseHost, stopNode } from './node-commands.js';
import { served } from './rpcs.js';
import { testHelper } from './test-helper.js';
import { hostWithRefusals, statusWithRefusals } from './with-refusals.js';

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

// Serves the node contract. Every call except Identify requires the provisioner's client certificate.

import { type ServerCredentials, status } from '@grpc/grpc-js';
import { hookOutputService } from '../../../shared/agent/api/hook-output-service.ts';
import { nodeDownError, toRpcError } from '../../../shared/agent/api/refusals.ts';
import { type ReleaseServiceOptions, releaseService } from '../../../shared/agent/api/release-service.ts';
import {
  agentLimits,
  createNodeAgentApi,
  type Dispatcher,
  maxRequestBytes,
  provisionerOnlyAccess,
} from '../../../shared/agent/api/service.ts';
import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import type { BootCertificate } from '../../../shared/agent/reports/boot-certificate.ts';
import type { CaRecovery } from '../../../shared/agent/site-ca/recovery.ts';
import { siteCaService } from '../../../shared/agent/site-ca/service.ts';
import type { SiteCa } from '../../../shared/agent/site-ca/site-ca.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { NodeAgentServiceService } from '../../../shared/gen/slipway/node/v1/node.ts';
import { TpmServiceService } from '../../../shared/gen/slipway/node/v1/tpm.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { certificateAuthenticator } from '../../../shared/grpc/server/certificate-authenticator.ts';
import { type RunningServer, startServer } from '../../../shared/grpc/server/server.ts';
import {
  fixedServerCredentials,
  verifyingServerCredentials,
} from '../../../shared/grpc/server/server-credentials.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { readWithheldOutput } from '../platform/private-output.ts';
import type { Tpm } from '../tpm/tpm.ts';
import { type JoinServiceOptions, joinService } from './join-service.ts';
import { createTpmApi } from './tpm-service.ts';

/** The boot that serves calls. */
export interface ServedBoot {
  readonly agent: ServedAgent;
  readonly certificate: BootCertificate;
}

export interface ListenerOptions
  extends Pick<ReleaseServiceOptions, 'management'>,
    Pick<JoinServiceOptions, 'join'> {
  /** Undefined if the node calls home, in which case the server receives only tunnels. */
  readonly listen: string | undefined;
  /** Returns undefined between boots and during activation. */
  readonly currentBoot: () => ServedBoot | undefined;
  /** While the CA is unknown, only Identify can be called. */
  readonly ca: SiteCa;
  readonly recovery: CaRecovery;
  readonly tpm: Tpm;
  readonly provisionerNames: readonly string[];
  readonly stateDir: string;
  readonly clock: Clock;
  readonly log: Logger;
}

// A node has few legitimate callers, and each makes one call at a time.
/** The connections of anonymous peers to an agent. @limit agent [Eviction](#quotas). */
const maxAnonymousConnections = 16;
/** The memory for the calls of anonymous peers on an agent. @limit agent [Eviction](#quotas). */
const maxAnonymousBytes = 2 << 20;
/** The connections of provisioners to an agent. @limit agent [Eviction](#quotas). */
const maxProvisionerConnections = 64;
/**
 * The requests of the largest size that fit in an agent's memory quota for provisioners.
 * @limit agent [Eviction](#quotas).
 */
const maxProvisionerRequests = 4;
const quotas = {
  anonymous: { connections: maxAnonymousConnections, bytes: maxAnonymousBytes },
  authenticated: { connections: maxProvisionerConnections, bytes: maxProvisionerRequests * maxRequestBytes },
} as const;
/** The concurrent calls on one connection to an agent. @limit agent The client queues further calls. */
const maxCallsPerConnection = 4;

/** How long calls may continue on the connections of an earlier boot. */
const drainMs = 1_000;

/** @throws ListenError */
export async function startListener(options: ListenerOptions): Promise<RunningServer> {
  const { listen, currentBoot, provisionerNames, clock, log } = options;
  let cached:
    | { certificate: BootCertificate; ca: string | undefined; credentials: ServerCredentials }
    | undefined;

  const credentialsFor = (): ServerCredentials | undefined => {
    const certificate = currentBoot()?.certificate;
    if (certificate === undefined) return undefined;
    const ca = options.ca.pem;
    if (cached?.certificate !== certificate || cached.ca !== ca) {
      if (cached !== undefined) server.release(cached.credentials, drainMs);
      const { certificatePem, keyPem } = certificate;
      const credentials =
        ca === undefined
          ? fixedServerCredentials(certificatePem, keyPem)
          : verifyingServerCredentials(certificatePem, keyPem, ca);
      cached = { certificate, ca, credentials };
    }
    return cached.credentials;
  };

  options.ca.onChange(() => {
    // This closes the open connections, which a dropped CA may have verified.
    if (cached !== undefined) server.release(cached.credentials, drainMs);
    cached = undefined;
  });

  const currentAgent = () => currentBoot()?.agent;
  const server = await startServer({
    listen,
    services: [
      {
        definition: NodeAgentServiceService,
        implementation: createNodeAgentApi(createDispatcher(currentBoot), log),
        access: provisionerOnlyAccess,
        limits: agentLimits,
      },
      siteCaService(options.ca, log),
      joinService({ join: options.join, ca: options.ca, currentAgent, log }),
      releaseService({ agentFor: currentAgent, management: options.management, log }),
      hookOutputService({
        agentFor: currentAgent,
        readOutput: () => readWithheldOutput(options.stateDir),
        log,
      }),
      {
        definition: TpmServiceService,
        implementation: createTpmApi(options.tpm, currentAgent, log),
        access: { GetTpmKeys: ['provisioner'], ActivateCredential: ['provisioner'] },
      },
    ],
    credentialsFor,
    authenticator: options.recovery.observe(
      certificateAuthenticator({ provisioner: provisionerNames, admin: [], operator: [], viewer: [] }, clock),
    ),
    reflection: false,
    quotas,
    options: {
      'grpc.max_receive_message_length': maxRequestBytes,
      'grpc.max_concurrent_streams': maxCallsPerConnection,
    },
    clock,
    log,
  });
  return server;
}

const storageErrorCodes = new Set(['ENOSPC', 'EDQUOT', 'EFBIG', 'EROFS', 'EACCES', 'EPERM', 'EIO']);

function createDispatcher(currentBoot: ListenerOptions['currentBoot']): Dispatcher {
  return {
    dispatch: async (_rpc, context, handle) => {
      const boot = currentBoot();
      if (boot === undefined) throw nodeDownError();
      try {
        return await handle(boot.agent);
      } catch (error) {
        if (storageErrorCodes.has(errorCode(error) ?? '')) {
          const message = `the agent cannot write to its disk: ${messageOf(error)}`;
          context.log.error({ event: 'storage_failed' }, message);
          throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'STORAGE_FAILED', cause: error });
        }
        const failure = toRpcError(error);
        if (failure instanceof RpcError)
          context.log.warn(
            { event: 'call_failed', reason: failure.reason },
            `call failed: ${failure.message}`,
          );
        throw failure;
      }
    },
  };
}

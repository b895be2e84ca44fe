// Implements NodeAgentService: converts each request, calls the agent and converts the result.

import type { NodeAgentServiceServer } from '../../gen/slipway/node/v1/node.ts';
import { readNodeMetadata } from '../../grpc/node-metadata.ts';
import type { AccessTable } from '../../grpc/server/access.ts';
import { type CallContext, unary } from '../../grpc/server/handler.ts';
import { fromDuration, toDuration } from '../../grpc/time.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { ServedAgent } from '../core/agent.ts';
import type { Call } from '../core/call.ts';
import { fromAgentInfo, fromInventory, fromRunRecord, toConfiguration, toSubject } from './convert.ts';
import { toRpcError } from './refusals.ts';

export const servedRpcs = [
  'Identify',
  'GetJwt',
  'GenerateEd25519Key',
  'GetInventory',
  'GenerateCsr',
  'PrepareCertificates',
  'UpdateRelease',
  'Configure',
  'Restart',
  'Shutdown',
  'Reprovision',
  'GetRunStatus',
] as const;

export type ServedRpc = (typeof servedRpcs)[number];

/** Requires the provisioner's client certificate for every call except Identify. */
export const provisionerOnlyAccess: AccessTable = Object.fromEntries(
  servedRpcs.map((rpc) => [rpc, rpc === 'Identify' ? 'OPEN' : ['provisioner']]),
);

// Leaves room for 16 MiB of files, plus the rest of a configuration.
/** A provisioner's request to an agent. @limit agent `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`. */
export const maxRequestBytes = 20 * 2 ** 20;

// Identify is open to any caller, and its request is empty.
/**
 * An Identify request to an agent. The agent reads no other request unless it is from a provisioner.
 * @limit agent `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`.
 */
const maxIdentifyBytes = 1024;

export const agentLimits = { Identify: { maxRequestBytes: maxIdentifyBytes } } as const;

/** Chooses the agent for each call. It may also wrap the call, for example to log or count it. */
export interface Dispatcher {
  /**
   * @param handle serves the call with the given agent
   * @throws AgentStoppedError if no agent is available
   */
  dispatch<Res extends object>(
    rpc: ServedRpc,
    context: CallContext,
    handle: (agent: ServedAgent) => Promise<Res>,
  ): Promise<Res>;
}

/** Returns the handlers of NodeAgentService. */
export function createNodeAgentApi(dispatcher: Dispatcher, log: Logger): NodeAgentServiceServer {
  return {
    identify: serve('Identify', async (agent) => fromAgentInfo(agent.identify())),
    getJwt: serve('GetJwt', async (agent, call) => {
      const { token, ecdhPublic } = await agent.getJwt(call);
      return { jwt: token?.reveal() ?? '', ecdhPublic };
    }),
    generateEd25519Key: serve('GenerateEd25519Key', (agent, call, request) =>
      agent.generateEd25519Key(call, request.nonce),
    ),
    generateCsr: serve('GenerateCsr', async (agent, call, request) => {
      const { csrPem, publicKeyPem, sslDirectory } = await agent.generateCsr(call, toSubject(request));
      return { csrPem, publicKeyPem, sslDir: sslDirectory };
    }),
    prepareCertificates: serve('PrepareCertificates', (agent, call, request) =>
      agent.prepareCertificates(call, request),
    ),
    getInventory: serve('GetInventory', async (agent, call) => fromInventory(await agent.getInventory(call))),
    getRunStatus: serve('GetRunStatus', async (agent, call, request: { runId: string }) =>
      fromRunRecord(await agent.getRunStatus(call, request.runId), agent),
    ),
    updateRelease: serve('UpdateRelease', async (agent, call, { repository, version }) => {
      await agent.updateRelease(call, { repository, version });
      return { message: 'the release is installed; restarting' };
    }),
    configure: serve('Configure', async (agent, call, request) => ({
      message: 'the configuration is committed',
      configurationDigest: Buffer.from(await agent.configure(call, toConfiguration(request)), 'hex'),
    })),
    restart: serve('Restart', async (agent, call, request) => {
      const restartingIn = await agent.restart(call, fromDuration(request.splay));
      return { message: 'restarting', restartingIn: toDuration(restartingIn) };
    }),
    shutdown: serve('Shutdown', async (agent, call) => ({
      message: 'shutting down',
      stoppingIn: toDuration(await agent.shutdown(call)),
    })),
    reprovision: serve('Reprovision', async (agent, call) => ({
      message: 'restarting in provisioning mode',
      restartingIn: toDuration(await agent.reprovision(call)),
    })),
  };

  function serve<Req, Res extends object>(
    rpc: ServedRpc,
    handle: (agent: ServedAgent, call: Call, request: Req) => Promise<Res>,
  ) {
    return unary<Req, Res>(log, async (request, context) => {
      const call: Call = { caller: readNodeMetadata(context.metadata), signal: context.signal };
      try {
        return await dispatcher.dispatch(rpc, context, (agent) => handle(agent, call, request));
      } catch (error) {
        throw toRpcError(error);
      }
    });
  }
}

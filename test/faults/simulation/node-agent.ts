// Connects the provisioner's NodeAgent interface to an in-process agent, using the real message conversions.

import {
  toCertificateKeys,
  toConfigureRequest,
  toDigest,
  toInventory,
  toNodeCsr,
  toNodeDescription,
  toNodeKey,
  toNodeToken,
  toRunStatus,
} from '../../../services/provisioner/cycle/node-client/convert.ts';
import type { NodeRpc } from '../../../services/provisioner/cycle/node-client/node-client.ts';
import type { Caller, CallLimits, NodeAgent } from '../../../services/provisioner/model/node-agent.ts';
import {
  fromAgentInfo,
  fromInventory,
  fromRunRecord,
  toConfiguration,
  toSubject,
} from '../../../shared/agent/api/convert.ts';
import type { Agent } from '../../../shared/agent/core/agent.ts';
import type { Call } from '../../../shared/agent/core/call.ts';
import {
  ConfigureRequest,
  GenerateCsrRequest,
  IdentifyResponse,
} from '../../../shared/gen/slipway/node/v1/node.ts';

/** Calls the agent and converts its reply to the provisioner's types. */
export type Invoke<T> = (agent: Agent, call: Call, certificateSha256: string) => Promise<T>;

/** Delivers one call to the node and returns its reply. */
export type Transport = <T>(
  rpc: NodeRpc,
  caller: Caller | undefined,
  limits: CallLimits,
  invoke: Invoke<T>,
) => Promise<T>;

export function createNodeAgent(transport: Transport): NodeAgent {
  return {
    identify: (limits) =>
      transport('Identify', undefined, limits, async (agent, _call, certificateSha256) => {
        const sent = IdentifyResponse.encode(fromAgentInfo(agent.identify())).finish();
        return toNodeDescription(IdentifyResponse.decode(sent), certificateSha256);
      }),
    getJwt: (caller, limits) =>
      transport('GetJwt', caller, limits, async (agent, call) => {
        const { token, ecdhPublic } = await agent.getJwt(call);
        return toNodeToken({ jwt: token?.reveal() ?? '', ecdhPublic }, caller.enrolment !== undefined);
      }),
    generateKey: (caller, nonce, limits) =>
      transport('GenerateEd25519Key', caller, limits, async (agent, call) =>
        toNodeKey(await agent.generateEd25519Key(call, nonce)),
      ),
    getInventory: (caller, limits) =>
      transport('GetInventory', caller, limits, async (agent, call) =>
        toInventory(fromInventory(await agent.getInventory(call))),
      ),
    generateCsr: (caller, commonName, limits) =>
      transport('GenerateCsr', caller, limits, async (agent, call) => {
        const subject = toSubject(GenerateCsrRequest.fromPartial({ commonName }));
        const { csrPem, publicKeyPem, sslDirectory } = await agent.generateCsr(call, subject);
        return toNodeCsr({ csrPem, publicKeyPem, sslDir: sslDirectory });
      }),
    applyCaStatements: () => Promise.reject(new Error('the agent does not accept CA statements')),
    prepareCertificates: (caller, wanted, limits) =>
      transport('PrepareCertificates', caller, limits, async (agent, call) =>
        toCertificateKeys(await agent.prepareCertificates(call, wanted)),
      ),
    updateRelease: (caller, release, limits) =>
      transport('UpdateRelease', caller, limits, (agent, call) => agent.updateRelease(call, release)),
    configure: (caller, configuration, limits) => {
      const sent = ConfigureRequest.encode(toConfigureRequest(configuration)).finish();
      return transport('Configure', caller, limits, async (agent, call) => {
        const received = toConfiguration(ConfigureRequest.decode(sent));
        await agent.configure(call, received);
        return toDigest({ message: '', configurationDigest: Buffer.from(received.digest, 'hex') });
      });
    },
    restart: (caller, splayMs, limits) =>
      transport('Restart', caller, limits, async (agent, call) => {
        await agent.restart(call, splayMs);
      }),
    shutdown: (caller, limits) =>
      transport('Shutdown', caller, limits, async (agent, call) => {
        await agent.shutdown(call);
      }),
    reprovision: (caller, limits) =>
      transport('Reprovision', caller, limits, async (agent, call) => ({
        message: '',
        restartingInMs: await agent.reprovision(call),
      })),
    getRunStatus: (caller, limits) =>
      transport('GetRunStatus', caller, limits, async (agent, call) =>
        toRunStatus(fromRunRecord(await agent.getRunStatus(call, caller.runId), agent)),
      ),
    close: () => {},
  };
}

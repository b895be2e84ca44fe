// Returns a configured node to provisioning mode by calling its agent directly.

import { readFileSync } from 'node:fs';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { loopbackHost } from '../../../services/mock-node/swarm/names.ts';
import { NodeAgentServiceClient } from '../../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { nodeChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { learningNodeCredentials } from '../../../shared/grpc/client/node-credentials.ts';
import { writeNodeMetadata } from '../../../shared/grpc/node-metadata.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { proof } from '../../../shared/trust/proof.ts';

const limits = { timeoutMs: 20_000 };

/**
 * Calls Reprovision on one node of a TLS stack.
 *
 * @param index the node's zero-based index in its swarm
 * @throws RpcError if the node refuses
 */
export async function reprovision(stack: Stack, index: number): Promise<void> {
  if (stack.trust === undefined) throw new Error('the stack does not use TLS');
  let certificateSha256 = '';
  const credentials = learningNodeCredentials((hash) => {
    certificateSha256 = hash;
  });
  const target = `ipv4:${loopbackHost(index)}:${stack.ports.swarm}`;
  const client = new NodeAgentServiceClient(target, credentials, nodeChannelOptions);
  try {
    const { identity, bootId, challenge } = await callUnary(client.identify.bind(client), {}, limits);
    const runId = newRunId();
    const secret = readFileSync(stack.trust.secret, 'utf8');
    const metadata = writeNodeMetadata({
      proof: proof({ secret, identity, runId, challenge, certificateSha256 }),
      identity,
      boot: bootId,
      site: 'demo',
      provisioner: 'end-to-end-test',
      run: runId,
      fence: BigInt(Date.now()),
    });
    await callUnary(client.reprovision.bind(client), {}, { ...limits, metadata });
  } finally {
    client.close();
  }
}

// Simulates a late duplicate of the provisioner's key request.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import * as z from 'zod';
import { loopbackHost } from '../../../services/mock-node/swarm/names.ts';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { NodeAgentServiceClient } from '../../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { nodeChannelOptions } from '../../../shared/grpc/client/channel.ts';
import { learningNodeCredentials } from '../../../shared/grpc/client/node-credentials.ts';
import { writeNodeMetadata } from '../../../shared/grpc/node-metadata.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { TlsFiles } from '../../../shared/tls/tls-files.ts';
import { proof } from '../../../shared/trust/proof.ts';
import { RotatingTrust } from '../../support/e2e/rotating-trust.ts';
import type { FaultStep } from '../table.ts';
import type { Scenario } from './scenario.ts';

const limits = { timeoutMs: 20_000 };

/** The node's lock holder, as stored in its manifest. */
const schema = z.object({ hold: z.object({ site: z.string(), run_id: z.string(), fence: z.string() }) });

/** Makes the node generate another key within its current run. @throws RpcError if the node rejects the call */
export async function repeatKeyRequest(scenario: Scenario, step: FaultStep): Promise<void> {
  const { hold } = schema.parse(JSON.parse(readFileSync(manifestPath(scenario.directory(step)), 'utf8')));
  let certificateSha256 = '';
  const paths = new RotatingTrust(scenario.stack).tlsPaths('provisioner');
  const clientCertificate = await TlsFiles.open(paths, { clock: systemClock, log: silentLogger() });
  const credentials = learningNodeCredentials(
    (hash) => {
      certificateSha256 = hash;
    },
    { clientCertificate },
  );
  const target = `ipv4:${loopbackHost(scenario.steps.indexOf(step))}:${scenario.stack.ports.swarm}`;
  const client = new NodeAgentServiceClient(target, credentials, nodeChannelOptions);
  try {
    const { identity, bootId, challenge } = await callUnary(client.identify.bind(client), {}, limits);
    const secret = readFileSync(scenario.stack.trust?.secret ?? '', 'utf8').trim();
    const runId = hold.run_id;
    const metadata = writeNodeMetadata({
      proof: proof({ secret, identity, runId, challenge, certificateSha256 }),
      identity,
      boot: bootId,
      site: hold.site,
      provisioner: 'late duplicate',
      run: runId,
      fence: BigInt(hold.fence),
    });
    const nonce = randomBytes(32);
    await callUnary(client.generateEd25519Key.bind(client), { nonce }, { ...limits, metadata });
  } finally {
    client.close();
    clientCertificate.close();
  }
}

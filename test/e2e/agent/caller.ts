// Calls a real agent with a chosen client certificate.

import { createHash, randomUUID, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { credentials, status } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import { NodeAgentServiceClient } from '../../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { writeNodeMetadata } from '../../../shared/grpc/node-metadata.ts';
import { proof } from '../../../shared/trust/proof.ts';
import { type Site, timeoutMs } from './site.ts';

/** Connects as a caller that knows the fleet's secret. @param certificate a path without ".pem" */
export async function callerWith(site: Site, port: number, certificate?: string) {
  const probe = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, ALPNProtocols: ['h2'] });
  await once(probe, 'secureConnect');
  const { raw } = probe.getPeerCertificate();
  probe.destroy();
  const read = (suffix: string) => (certificate === undefined ? null : readFileSync(certificate + suffix));
  const bootCertificate = Buffer.from(new X509Certificate(raw).toString());
  const tls = credentials.createSsl(bootCertificate, read('-key.pem'), read('.pem'), {
    checkServerIdentity: () => undefined,
  });
  const client = new NodeAgentServiceClient(`127.0.0.1:${port}`, tls, {
    'grpc.ssl_target_name_override': 'n1',
  });
  onTestFinished(() => client.close());

  const { identity, bootId, challenge } = await callUnary(client.identify.bind(client), {}, { timeoutMs });
  const run = randomUUID();
  const secret = readFileSync(join(site.directory, 'provisioning.secret'), 'utf8').trim();
  const certificateSha256 = createHash('sha256').update(raw).digest('hex');
  const metadata = writeNodeMetadata({
    proof: proof({ secret, identity, runId: run, challenge, certificateSha256 }),
    ...{ identity, boot: bootId, site: 'default', provisioner: 'test', run, fence: BigInt(Date.now()) },
  } as Parameters<typeof writeNodeMetadata>[0]);
  const bytes = (value: Buffer) => value;
  return (path: string, request: Buffer = Buffer.of()) =>
    new Promise<status>((resolve) => {
      client.makeUnaryRequest(path, bytes, bytes, request, metadata, {}, (error) =>
        resolve(error?.code ?? status.OK),
      );
    });
}

import { createHash, randomUUID, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { credentials, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../cli/launch/ports.js';
import {
  ConfigureRequest,
  NodeAgentServiceClient,
  NodeAgentServiceService,
} from '../../../shared/gen/slipway/node/v1/node.js';
import { callUnary } from '../../../shared/grpc/client/call.js';
import { writeNodeMetadata } from '../../../shared/grpc/node-metadata.js';
import { proof } from '../../../shared/trust/proof.js';
import { snapshot } from '../../support/directory-snapshot.js';
import { Site, slipway, timeoutMs } from './site.js';

/** Connects as a caller that knows the fleet's secret. @param certificate a path without ".pem" */
async function callerWith(site: Site, port: number, certificate?: string) {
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

test("every call except Identify requires the provisioner's certificate from the site's CA", async () => {
  const site = await Site.start();
  await site.provisioner.stop();
  await slipway(['certs', 'dev', join(site.root, 'foreign')]);
  const { port } = await freePorts(['port']);
  const settings = {
    SLIPWAY_IDENTITY: 'n1',
    SLIPWAY_CALL_HOME: 'false',
    SLIPWAY_LISTEN: `127.0.0.1:${port}`,
  };
  const first = site.agent(settings);
  await first.logged(/reported to discovery/);
  await first.stop();
  // The CA that the token pins was cached, so authentication works without discovery.
  await site.agent({ ...settings, SLIPWAY_DISCOVERY: '127.0.0.1:1' }).logged(/waiting to be provisioned/);

  const { identify: _open, ...protectedMethods } = NodeAgentServiceService;
  const { configure } = NodeAgentServiceService;
  const request = configure.requestSerialize(
    ConfigureRequest.fromPartial({ configurationJson: '{"a":"1"}' }),
  );
  const before = snapshot(site.directory);
  for (const [certificate, expected] of [
    [undefined, status.UNAUTHENTICATED],
    [join(site.root, 'foreign/provisioner'), status.UNAUTHENTICATED],
    [join(site.directory, 'certs/operator'), status.PERMISSION_DENIED],
    [join(site.directory, 'certs/discovery'), status.PERMISSION_DENIED],
  ] as const) {
    const call = await callerWith(site, port, certificate);
    for (const { path } of Object.values(protectedMethods)) {
      expect([path, await call(path, path === configure.path ? request : undefined)]).toEqual([
        path,
        expected,
      ]);
    }
  }
  expect(snapshot(site.directory)).toEqual(before);

  const call = await callerWith(site, port, join(site.directory, 'certs/provisioner'));
  expect(await call(configure.path, request)).toBe(status.OK);
});

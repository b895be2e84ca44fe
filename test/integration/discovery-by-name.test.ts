// Tests that a provisioner dials a discovery instance by its IP address but verifies it by the configured name.

import { ServerCredentials } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { makeAuthority, makeCertificate } from '../support/certificates.ts';
import { TlsFolder } from '../support/tls-folder.ts';
import { Site, startDiscovery } from './provisioner-support.ts';

const authority = await makeAuthority();
const usages = ['serverAuth', 'clientAuth'] as const;

it.each([
  { dns: 'localhost', event: 'discovery_connected' },
  { dns: 'other.example.net', event: 'discovery_unreachable' },
])('logs $event if the certificate of localhost has only the name $dns', async ({ dns, event }) => {
  const { keyPem, certificatePem } = await makeCertificate({ issuer: authority, dns: [dns], usages });
  const pair = { private_key: Buffer.from(keyPem), cert_chain: Buffer.from(certificatePem) };
  const ca = Buffer.from(authority.certificatePem);
  const discovery = await startDiscovery(0, ServerCredentials.createSsl(ca, [pair], true));
  const tls = new TlsFolder();
  onTestFinished(() => tls.remove());
  tls.put(await makeCertificate({ issuer: authority, uris: ['slipway:role:provisioner'], usages }), [
    authority,
  ]);
  const site = new Site();
  const name = `localhost:${discovery.port}`;
  await site.start([name], { tls: { mode: 'required', ...tls.paths }, token: 's3cret' });
  const first = await site.line((line) => line.address === discovery.address);
  expect(first).toMatchObject({ event, discovery: name });
});

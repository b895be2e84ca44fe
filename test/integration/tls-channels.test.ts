// Tests that clients verify the server before sending data: by role or name for consumers and operators, and by CA
// certificate or hash for nodes.

import { X509Certificate } from 'node:crypto';
import { type ChannelCredentials, type ServerCredentials, status } from '@grpc/grpc-js';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { IdentifyResponse, NodeAgentServiceClient } from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import {
  type RegistryAnchor,
  registryCredentials,
  serviceCredentials,
} from '../../shared/grpc/client/service-credentials.ts';
import { unary } from '../../shared/grpc/server/handler.ts';
import {
  anchoredServerCredentials,
  mutualServerCredentials,
} from '../../shared/grpc/server/server-credentials.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import {
  dayMs,
  makeAuthority,
  makeCertificate,
  type TestCertificateOptions,
} from '../support/certificates.ts';
import { startTestServer } from './grpc-support.ts';
import { startPeer, startTls } from './peers.ts';
import { hold, ofService, TestSite } from './tls-support.ts';

let site: TestSite;

beforeAll(async () => {
  site = await TestSite.create();
});

/** Starts a service that counts its calls. */
async function serve(credentials: ServerCredentials) {
  let callCount = 0;
  const { server } = await startTestServer({
    agent: {
      identify: unary(silentLogger(), () => {
        callCount++;
        return IdentifyResponse.fromPartial({ identity: 'it' });
      }),
    },
    credentials,
  });
  return { port: server.port, callCount: () => callCount };
}

function call(target: string, credentials: ChannelCredentials, timeoutMs = 10_000) {
  const client = new NodeAgentServiceClient(target, credentials, serviceChannelOptions);
  onTestFinished(() => client.close());
  return callUnary(client.identify.bind(client), {}, { timeoutMs });
}

const refusedFor = (message: RegExp) => ({
  code: status.UNAVAILABLE,
  message: expect.stringMatching(message),
  neverConnected: true,
});

const past = { notBefore: new Date(Date.now() - 60 * dayMs), notAfter: new Date(Date.now() - 10 * dayMs) };

describe('a client with a certificate of the site', () => {
  const asProvisioner = () => site.client(ofService('provisioner'));

  test.each<[string, TestCertificateOptions, string]>([
    ['by its role', { uris: ['slipway:role:discovery'] }, '127.0.0.1'],
    ['by the name that is dialled', { dns: ['localhost'] }, 'localhost'],
    ['by the address that is dialled', { ips: ['127.0.0.1'] }, '127.0.0.1'],
    [
      'by its role, whatever its name',
      { uris: ['slipway:role:discovery'], dns: ['x.example.net'] },
      'localhost',
    ],
  ])('accepts the server %s', async (_how, fields, host) => {
    const service = await site.hold({ usages: ['serverAuth'], ...fields });
    const { port } = await serve(mutualServerCredentials(service.files));
    expect((await call(`${host}:${port}`, await asProvisioner())).identity).toBe('it');
  });

  test.each<[string, TestCertificateOptions, RegExp]>([
    [
      'another role and name',
      { uris: ['slipway:role:viewer'], dns: ['d.example.net'] },
      /slipway:role:discovery.*localhost/,
    ],
    ['its name in the subject alone', { name: 'localhost' }, /slipway:role:discovery/],
    [
      'its role in the subject, or as a name',
      { name: 'slipway:role:discovery', dns: ['slipway:role:discovery'] },
      /slipway:role:discovery/,
    ],
    [
      'a client-only certificate',
      { ...ofService('discovery'), usages: ['clientAuth'] },
      /unsuitable certificate purpose|unsupported certificate purpose/,
    ],
  ])('sends nothing to a server with %s', async (_what, fields, message) => {
    const service = await site.hold(fields);
    const { port, callCount } = await serve(mutualServerCredentials(service.files));
    await expect(call(`localhost:${port}`, await asProvisioner())).rejects.toMatchObject(refusedFor(message));
    expect(callCount()).toBe(0);
  });

  test('sends nothing to a server from another CA, even a CA with the same name', async () => {
    for (const name of ['site CA', 'another CA']) {
      const ca = await makeAuthority({ name });
      const service = await hold(await makeCertificate({ issuer: ca, ...ofService('discovery') }), [ca]);
      const { port, callCount } = await serve(mutualServerCredentials(service.files));
      const reply = call(`localhost:${port}`, await asProvisioner());
      await expect(reply).rejects.toMatchObject(refusedFor(/TLS: |certificate/));
      expect(callCount()).toBe(0);
    }
  });

  test('sends nothing to a service whose certificate has expired', async () => {
    const { certificatePem, keyPem } = await site.issue({ ...ofService('discovery'), ...past });
    const { address, received } = await startTls({
      cert: certificatePem,
      key: keyPem,
      ALPNProtocols: ['h2'],
    });
    await expect(call(address, await asProvisioner())).rejects.toMatchObject(
      refusedFor(/certificate has expired/),
    );
    expect(received).toEqual([]);
  });

  test('rejects a TLS 1.2, plaintext or silent server', async () => {
    const { certificatePem, keyPem } = await site.issue(ofService('discovery'));
    const old = await startTls({
      cert: certificatePem,
      key: keyPem,
      ALPNProtocols: ['h2'],
      maxVersion: 'TLSv1.2',
    });
    await expect(call(old.address, await asProvisioner())).rejects.toMatchObject(refusedFor(/TLS: /));
    const { server } = await startTestServer();
    await expect(call(server.address, await asProvisioner())).rejects.toMatchObject({ neverConnected: true });
    const { address } = await startPeer(() => {});
    const silent = call(address, await asProvisioner(), 200);
    await expect(silent).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED, neverConnected: true });
  });

  test('trusts an intermediate CA that is in its CA file', async () => {
    const intermediate = await makeAuthority({ name: 'between', issuer: site.ca });
    const service = await hold(await makeCertificate({ issuer: intermediate, ...ofService('discovery') }), [
      intermediate,
    ]);
    const { port } = await serve(mutualServerCredentials(service.files));
    const own = await hold(await makeCertificate({ issuer: intermediate, ...ofService('provisioner') }), [
      intermediate,
    ]);
    expect((await call(`localhost:${port}`, serviceCredentials(own.files, 'discovery'))).identity).toBe('it');
  });
});

describe.each(['CA', 'HASH'] as const)('a node with a trust anchor of kind %s', (kind) => {
  const anchor = ({ certificatePem, sha256 } = site.ca): RegistryAnchor =>
    kind === 'CA' ? { kind, caPem: certificatePem } : { kind, caSha256: sha256 };

  test('connects to a discovery service from that CA', async () => {
    const { files } = await site.hold(ofService('discovery'));
    const { port } = await serve(anchoredServerCredentials(files));
    const credentials = registryCredentials(anchor());
    expect((await call(`127.0.0.1:${port}`, credentials)).identity).toBe('it');
    expect((await call(`localhost:${port}`, credentials)).identity).toBe('it');
  });

  test('connects to a discovery service from an intermediate CA', async () => {
    const intermediate = await makeAuthority({ name: 'between', issuer: site.ca });
    const certificate = await makeCertificate({ issuer: intermediate, ...ofService('discovery') });
    const { files } = await hold(certificate, [intermediate, site.ca]);
    const { port } = await serve(anchoredServerCredentials(files));
    expect((await call(`127.0.0.1:${port}`, registryCredentials(anchor()))).identity).toBe('it');
    expect((await call(`127.0.0.1:${port}`, registryCredentials(anchor(intermediate)))).identity).toBe('it');
  });

  test('sends nothing to a discovery service from another CA', async () => {
    const ca = await makeAuthority({ name: 'site CA' });
    const { files } = await hold(await makeCertificate({ issuer: ca, ...ofService('discovery') }), [ca]);
    const { port, callCount } = await serve(anchoredServerCredentials(files));
    const reply = call(`127.0.0.1:${port}`, registryCredentials(anchor()));
    await expect(reply).rejects.toMatchObject({ code: status.UNAVAILABLE, neverConnected: true });
    expect(callCount()).toBe(0);
  });

  test.each<[string, TestCertificateOptions]>([
    ['another role', { uris: ['slipway:role:provisioner'] }],
    ['the dialled name but no role', { dns: ['localhost'], ips: ['127.0.0.1'] }],
  ])('sends nothing to a peer of that CA with %s', async (_what, fields) => {
    const { files } = await site.hold(fields);
    const { port, callCount } = await serve(anchoredServerCredentials(files));
    const reply = call(`localhost:${port}`, registryCredentials(anchor()));
    await expect(reply).rejects.toMatchObject(refusedFor(/slipway:role:discovery/));
    expect(callCount()).toBe(0);
  });

  test('sends nothing to a peer that includes the trusted CA in its chain but was issued by another', async () => {
    const ca = await makeAuthority({ name: 'site CA' });
    const { certificatePem, keyPem } = await makeCertificate({ issuer: ca, ...ofService('discovery') });
    const cert = certificatePem + site.ca.certificatePem + ca.certificatePem;
    const { address, received } = await startTls({ cert, key: keyPem, ALPNProtocols: ['h2'] });
    await expect(call(address, registryCredentials(anchor()))).rejects.toMatchObject({
      neverConnected: true,
    });
    expect(received).toEqual([]);
  });

  test('sends nothing to discovery whose certificate has expired', async () => {
    const { certificatePem, keyPem } = await site.issue({ ...ofService('discovery'), ...past });
    const cert = certificatePem + site.ca.certificatePem;
    const { address, received } = await startTls({ cert, key: keyPem, ALPNProtocols: ['h2'] });
    const reply = call(address, registryCredentials(anchor()));
    await expect(reply).rejects.toMatchObject(refusedFor(/certificate has expired/));
    expect(received).toEqual([]);
  });

  test('leaks no socket to a peer that stalls', async () => {
    const { address, connected, allClosed } = await startPeer((socket) => socket.resume());
    const client = new NodeAgentServiceClient(address, registryCredentials(anchor()), serviceChannelOptions);
    const reply = callUnary(client.identify.bind(client), {}, { timeoutMs: 200 });
    await Promise.all([connected, expect(reply).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED })]);
    client.close();
    await allClosed();
  });
});

describe('a node that pins the CA hash', () => {
  test('accepts an upper-case hash', async () => {
    const { files } = await site.hold(ofService('discovery'));
    const { port } = await serve(anchoredServerCredentials(files));
    const anchor = { kind: 'HASH', caSha256: site.ca.sha256.toUpperCase() } as const;
    expect((await call(`127.0.0.1:${port}`, registryCredentials(anchor))).identity).toBe('it');
  });

  test('rejects the hash of a certificate that is not a CA', async () => {
    const certificate = await site.issue(ofService('discovery'));
    const { files } = await hold(certificate, [site.ca]);
    const { port, callCount } = await serve(anchoredServerCredentials(files));
    const anchor = { kind: 'HASH', caSha256: certificate.sha256 } as const;
    const reply = call(`127.0.0.1:${port}`, registryCredentials(anchor));
    await expect(reply).rejects.toMatchObject(refusedFor(/\bCA\b/));
    expect(callCount()).toBe(0);
  });

  test('names the expected hash if the server does not present it', async () => {
    const { files } = await site.hold(ofService('discovery'));
    const { port } = await serve(anchoredServerCredentials(files));
    const caSha256 = 'ab'.repeat(32);
    const reply = call(`127.0.0.1:${port}`, registryCredentials({ kind: 'HASH', caSha256 }));
    const message = new RegExp(caSha256);
    await expect(reply).rejects.toMatchObject(refusedFor(message));
  });
});

test('a CA file without a certificate is rejected immediately', () => {
  expect(() => registryCredentials({ kind: 'CA', caPem: 'nothing' })).toThrow(/./);
});

test('the chain that nodes see ends with the root', async () => {
  const { files } = await site.hold(ofService('discovery'));
  const pems = files.current.chainToRootPem.match(/-----BEGIN[^-]*-----[^-]*-----END[^-]*-----/g) ?? [];
  expect(pems.map((pem) => new X509Certificate(pem).subject)).toEqual(['CN=discovery', 'CN=site CA']);
});

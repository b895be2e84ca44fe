import { X509Certificate } from 'node:crypto';
import type { ServerCredentials } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { SiteCa } from '../../../shared/agent/site-ca/site-ca.ts';
import { parseIdentity } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { signReport, verifyReport } from '../../../shared/trust/report-envelope.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { type BootCredentialsOptions, bootCredentials, noLocalTrust } from './boot-credentials.ts';

const identity = parseIdentity('web-1.example.net') ?? expect.fail();
const report = Buffer.from('report');

function credentialsOf(changes: Partial<BootCredentialsOptions> = {}) {
  const released: ServerCredentials[] = [];
  const newCredentials = bootCredentials({
    tokenFile: undefined,
    secret: undefined,
    tls: true,
    ca: new SiteCa(noLocalTrust, undefined, silentLogger()),
    shareCertificate: false,
    registries: undefined,
    release: (credentials) => released.push(credentials),
    clock: new FakeClock(),
    ...changes,
  });
  return { newCredentials, released };
}

describe('the certificate of a boot', () => {
  test("is unique to the boot, has the node's name and can sign reports", async () => {
    const { newCredentials, released } = credentialsOf();
    const [first, second] = [await newCredentials(identity), await newCredentials(identity)];
    const { certificate } = first;
    if (certificate === undefined) expect.fail('no certificate');
    expect(certificate.sha256).not.toBe(second.certificate?.sha256);
    const parsed = new X509Certificate(certificate.der);
    expect(parsed.subject).toBe(`CN=${identity}`);
    expect(parsed.verify(parsed.publicKey)).toBe(true);
    expect(parsed.fingerprint256.replaceAll(':', '').toLowerCase()).toBe(certificate.sha256);
    verifyReport({ report, certificate: certificate.der, signature: signReport(report, certificate.key) });
    const served = first.serverCredentials?.();
    expect(served).toBeDefined();
    expect(first.serverCredentials?.()).toBe(served);
    first.release();
    expect(released).toEqual([served]);
  });

  test('can be shared by all boots, and is then never released', async () => {
    const { newCredentials, released } = credentialsOf({ shareCertificate: true });
    const boots = await Promise.all([newCredentials(identity), newCredentials(identity)]);
    expect(boots[0]?.certificate).toBeDefined();
    expect(boots[0]?.certificate).toBe(boots[1]?.certificate);
    expect(boots[0]?.serverCredentials?.()).toBeDefined();
    for (const boot of boots) boot.release();
    expect(released).toEqual([]);
  });

  test('is undefined without TLS', async () => {
    const { newCredentials, released } = credentialsOf({ tls: false });
    const boot = await newCredentials(identity);
    expect(boot.certificate).toBeUndefined();
    boot.release();
    expect(released).toEqual([]);
  });
});

test('without a token, the secret comes from --secret-file', async () => {
  const { newCredentials } = credentialsOf({ secret: new Secret('s3cret') });
  const boot = await newCredentials(identity);
  expect(boot).toMatchObject({ token: undefined, provisioningByDefault: false, registry: undefined });
  expect(boot.secret?.reveal()).toBe('s3cret');
});

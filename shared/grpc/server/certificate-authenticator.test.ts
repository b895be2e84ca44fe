import { X509Certificate } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { dayMs, makeCertificate, type TestCertificateOptions } from '../../../test/support/certificates.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { RevokedKeys } from '../../tls/revoked-keys.ts';
import { defaultRolePatterns } from '../../tls/roles.ts';
import { keySha256 } from '../../trust/ca-pin.ts';
import { certificateAuthenticator } from './certificate-authenticator.ts';
import type { AuthContext } from './peer-name.ts';

const viewer = 'slipway:role:viewer';

async function contextWith(options: TestCertificateOptions): Promise<AuthContext> {
  const { certificatePem } = await makeCertificate(options);
  const { raw, fingerprint256 } = new X509Certificate(certificatePem);
  // The authenticator reads only these two fields.
  return { sslPeerCertificate: { raw, fingerprint256 } } as unknown as AuthContext;
}

function authenticator(clock = new FakeClock(Date.now())) {
  return certificateAuthenticator(defaultRolePatterns, clock);
}

const unauthenticated = (message: RegExp) =>
  expect.objectContaining({ code: status.UNAUTHENTICATED, message: expect.stringMatching(message) });

describe('a client certificate', () => {
  it('grants the roles that its names match', async () => {
    const context = await contextWith({
      usages: ['clientAuth'],
      uris: ['urn:x', viewer],
      dns: ['a.example.net'],
    });
    expect(authenticator().rolesOf(context)).toEqual(new Set(['viewer']));
  });

  it('loses every role but provisioner when its key is revoked, even if it is cached', async () => {
    const revoked = new RevokedKeys();
    const { rolesOf } = certificateAuthenticator(defaultRolePatterns, new FakeClock(Date.now()), revoked);
    const afterRevoking = async (...uris: string[]) => {
      const context = await contextWith({ usages: ['clientAuth'], uris });
      expect(rolesOf(context)).toContain('viewer');
      revoked.published.add(keySha256(new X509Certificate(context.sslPeerCertificate?.raw ?? '')));
      return rolesOf(context);
    };
    await expect(afterRevoking(viewer)).rejects.toMatchObject({ reason: 'CERTIFICATE_REVOKED' });
    expect(await afterRevoking(viewer, 'slipway:role:provisioner')).toEqual(new Set(['provisioner']));
  });

  it('grants no roles if no name matches', async () => {
    const context = await contextWith({ usages: ['serverAuth', 'clientAuth'], dns: [viewer] });
    expect(authenticator().rolesOf(context)).toEqual(new Set());
  });

  it.each([undefined, [], ['serverAuth']] as const)('needs clientAuth: %j', async (usages) => {
    const context = await contextWith({ uris: [viewer], ...(usages?.length && { usages }) });
    const act = () => authenticator().rolesOf(context);
    expect(act).toThrow(unauthenticated(/lacks the extended key usage clientAuth/));
  });

  it('is checked for validity on every call', async () => {
    const clock = new FakeClock(Date.now());
    const { rolesOf } = authenticator(clock);
    const context = await contextWith({ usages: ['clientAuth'], uris: [viewer] });
    expect(rolesOf(context).size).toBe(1);
    clock.jumpWall(31 * dayMs);
    expect(() => rolesOf(context)).toThrow(unauthenticated(/expired at /));
    clock.jumpWall(-60 * dayMs);
    expect(() => rolesOf(context)).toThrow(unauthenticated(/not valid before /));
  });

  it('is required', () => {
    expect(() => authenticator().rolesOf({})).toThrow(
      unauthenticated(/a valid client certificate is required/),
    );
  });

  it('is rejected if it is malformed', () => {
    const context = {
      sslPeerCertificate: { raw: Buffer.of(1, 2), fingerprint256: 'x' },
    } as unknown as AuthContext;
    expect(() => authenticator().rolesOf(context)).toThrow(unauthenticated(/cannot be read/));
  });

  it('still works after eviction from the cache', async () => {
    const { rolesOf } = authenticator();
    const context = await contextWith({ usages: ['clientAuth'], uris: [viewer] });
    const raw = context?.sslPeerCertificate?.raw;
    for (let each = 0; each < 150; each++) {
      const copy = { sslPeerCertificate: { raw, fingerprint256: `${each}` } } as unknown as AuthContext;
      expect(rolesOf(copy)).toEqual(new Set(['viewer']));
    }
    expect(rolesOf(context)).toEqual(new Set(['viewer']));
  });
});

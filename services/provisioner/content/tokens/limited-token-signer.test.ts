import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { makeAuthority, makeCertificate } from '../../../../test/support/certificates.ts';
import { SiteKeys } from '../../../../test/support/site-keys.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { type SignerSources, signLimitedToken } from './limited-token-signer.ts';

const now = Math.floor(Date.now() / 1000);
const keys = new SiteKeys();
const oldCa = await makeAuthority({ name: 'old' });
const newCa = await makeAuthority({ name: 'new' });
const terms = {
  uses: 3,
  validitySeconds: 60,
  identities: ['web-*'],
  requiresApproval: true,
  ephemeralSeconds: 90,
};

function fileWith(text: string): string {
  const path = join(temporaryDirectory(), 'key');
  writeFileSync(path, text);
  return path;
}

async function sign(changes: Partial<SignerSources> = {}, issuer = oldCa) {
  const leaf = await makeCertificate({ issuer });
  const sources: SignerSources = {
    hasNodeKeys: true,
    keyFile: fileWith(keys.seed),
    verificationKey: async () => keys.verificationKey,
    secrets: () => [new Secret('newest'), new Secret('older')],
    tls: () => ({
      caPem: oldCa.certificatePem + newCa.certificatePem,
      chainToRootPem: leaf.certificatePem + issuer.certificatePem,
    }),
    ...changes,
  };
  return await keys.verifier().verify(await signLimitedToken(sources, terms, now), now);
}

test('signs a limited token with the terms and the newest secret', async () => {
  const claims = await sign();
  expect(claims).toMatchObject({
    isLimited: true,
    maxUses: 3,
    expiresAt: now + 60,
    identities: ['web-*'],
    requiresApproval: true,
    ephemeralSeconds: 90,
    isRebindable: false,
  });
  expect(claims.secret?.reveal()).toBe('newest');
});

test("pins the CA that issued the provisioner's certificate while two are trusted", async () => {
  expect((await sign({}, oldCa)).caSha256).toBe(oldCa.sha256);
  expect((await sign({}, newCa)).caSha256).toBe(newCa.sha256);
});

test.each<[string, () => Partial<SignerSources>]>([
  ['node_keys is off', () => ({ hasNodeKeys: false })],
  ['no provisioning secret', () => ({ secrets: () => [] })],
  ['jwt_signing_key is not set', () => ({ keyFile: undefined })],
  ['is unusable', () => ({ keyFile: fileWith('not a key') })],
  ['does not match jwt_verify_cert', () => ({ keyFile: fileWith(new SiteKeys().seed) })],
])('refuses with the cause "%s"', async (cause, changes) => {
  await expect(sign(changes())).rejects.toMatchObject({
    reason: 'CANNOT_SIGN',
    message: expect.stringContaining(cause),
  });
});

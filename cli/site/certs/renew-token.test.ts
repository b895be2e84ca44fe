import { readFileSync, writeFileSync } from 'node:fs';
import { decodeJwt } from 'jose';
import { expect, test } from 'vitest';
import { parseSigningKey, signToken } from '../../../shared/trust/signing-key.ts';
import { newCa } from '../../../test/support/ca-statements.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { renewToken } from './renew-token.ts';

const nowSeconds = 1_800_000_000;
const seed = 'ab'.repeat(32);
const ca = await newCa('site');
const currentPin = { slipway_ca_sha256: ca.pin.caSha256, slipway_ca_key_sha256: ca.pin.caKeySha256 };

async function renew(claims: object, tokenInUserData?: string) {
  const site = temporaryDirectory();
  const oldToken = await signToken(claims, parseSigningKey(seed));
  writeFileSync(siteFile(site, sitePaths.signingKey), seed);
  writeFileSync(siteFile(site, sitePaths.token), `${oldToken}\n`);
  writeFileSync(siteFile(site, sitePaths.userData), `token: ${tokenInUserData ?? oldToken}`);
  const renewal = await renewToken(site, ca.certificate, new Date(nowSeconds * 1000));
  const token = readFileSync(siteFile(site, sitePaths.token), 'utf8');
  const userData = readFileSync(siteFile(site, sitePaths.userData), 'utf8');
  return { renewal, token, userData };
}

test.each([
  ['no CA', {}],
  ["only the CA's certificate", { slipway_ca_sha256: ca.pin.caSha256 }],
  ["an earlier certificate with the CA's key", { ...currentPin, slipway_ca_sha256: 'earlier' }],
])('keeps a fresh token that pins %s', async (_, extensions) => {
  const { renewal } = await renew({ iat: nowSeconds, exp: nowSeconds + 100, extensions });
  expect(renewal?.state).toBe('kept');
});

test('renews a due token with the same lifetime, also in the user data, and adds no pin', async () => {
  const { renewal, token, userData } = await renew({ iat: nowSeconds - 60, exp: nowSeconds + 40 });
  expect(decodeJwt(token)).toMatchObject({ iat: nowSeconds, exp: nowSeconds + 100 });
  expect(decodeJwt(token)).not.toHaveProperty('extensions');
  expect(userData).toBe(`token: ${token}`);
  expect(renewal?.note).not.toContain(sitePaths.userData);
});

test('reports user data that has another token, and leaves it unchanged', async () => {
  const { renewal, userData } = await renew({ iat: nowSeconds - 60, exp: nowSeconds + 40 }, 'another');
  expect(renewal).toMatchObject({ state: 'renewed', note: expect.stringContaining(sitePaths.userData) });
  expect(userData).toBe('token: another');
});

test('replaces the pin of another CA, and adds no expiry', async () => {
  const { token } = await renew({ iat: nowSeconds, extensions: { slipway_ca_sha256: 'other', rack: 'r1' } });
  expect(decodeJwt(token).extensions).toEqual({ ...currentPin, rack: 'r1' });
  expect(decodeJwt(token)).not.toHaveProperty('exp');
});

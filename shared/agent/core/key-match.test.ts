import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { beforeAll, describe, expect, test } from 'vitest';
import { agentConfiguration } from '../../../test/support/agent-configurations.ts';
import { makeCertificate, type TestCertificate } from '../../../test/support/certificates.ts';
import { encryptKey, newX25519Pair, sharedSecret } from '../../trust/key-transfer.ts';
import { Secret } from '../../trust/secret.ts';
import { type KeyMatch, matchNodeKeys, type NodeKeys } from './key-match.ts';
import { newEd25519Key } from './own-keys.ts';

let own: TestCertificate;
let other: TestCertificate;
let sent: TestCertificate;
let keys: NodeKeys;
let seed: ReturnType<typeof newEd25519Key>;

const ecdhKeyPair = newX25519Pair();
const provisioner = newX25519Pair();
const passphrase = sharedSecret(provisioner.privateKey, ecdhKeyPair.publicKey);

beforeAll(async () => {
  seed = newEd25519Key();
  [own, other, sent] = await Promise.all([
    makeCertificate(),
    makeCertificate(),
    makeCertificate({ key: 'RSA' }),
  ]);
  keys = { seed: seed.seedHex, csrKeyPem: own.keyPem, ecdhKeyPair };
});

function tokenFor(claims: object): string {
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  return `${part({ alg: 'EdDSA' })}.${part(claims)}.AA`;
}

function encrypted(certificate: TestCertificate) {
  const pem = toPkcs1(certificate.keyPem);
  return {
    keyPem: encryptKey(new Secret(pem), passphrase),
    nodeEcdhPublic: ecdhKeyPair.publicKey,
    provisionerEcdhPublic: provisioner.publicKey,
  };
}

function toPkcs1(pem: string): string {
  return createPrivateKey(pem).export({ format: 'pem', type: 'pkcs1' }).toString();
}

function outcomeOf(match: KeyMatch): string {
  if (match.ok) return 'matches';
  const { refusal } = match;
  return refusal.reason === 'ARGUMENT_INVALID'
    ? `ARGUMENT_INVALID ${refusal.violations.map(({ field }) => field).join()}`
    : refusal.reason;
}

describe('a server token', () => {
  const check = (serverJwt: string, nodeKeys = keys) =>
    outcomeOf(matchNodeKeys(agentConfiguration({ serverJwt }), 'ssl', nodeKeys));

  test('matches only the seed that it was issued for', () => {
    const publicKey = seed.publicKey.toString('hex');
    expect(check(tokenFor({ public_key: publicKey }))).toBe('matches');
    expect(check(tokenFor({ public_key: publicKey.toUpperCase() }))).toBe('matches');
    expect(check(tokenFor({ public_key: newEd25519Key().publicKey.toString('hex') }))).toBe('KEY_CHANGED');
    expect(check(tokenFor({}))).toBe('KEY_CHANGED');
    expect(check(tokenFor({ public_key: publicKey }), { ...keys, seed: undefined })).toBe('KEY_CHANGED');
  });
});

describe('a certificate', () => {
  const check = (certificatePem: string, folder = 'ssl', nodeKeys = keys) =>
    outcomeOf(matchNodeKeys(agentConfiguration({ certificatePem }), folder, nodeKeys));

  test('matches only the CSR key that it was issued for', () => {
    expect(check(own.certificatePem)).toBe('matches');
    // Only the first certificate counts. The rest is the CA chain.
    expect(check(own.certificatePem + other.certificatePem)).toBe('matches');
    expect(check(other.certificatePem + own.certificatePem)).toBe('KEY_CHANGED');
    expect(check(own.certificatePem, 'ssl', { ...keys, csrKeyPem: undefined })).toBe('KEY_CHANGED');
  });

  test('is refused if its folder has no private key', () => {
    expect(check(own.certificatePem, 'etc/site/ssl')).toBe('KEY_CHANGED');
  });
});

describe('a private key', () => {
  const check = (changes: Parameters<typeof agentConfiguration>[0], nodeKeys = keys) =>
    matchNodeKeys(agentConfiguration(changes), 'etc/site/ssl', nodeKeys);

  test('is decrypted and must match the certificate that was sent with it', () => {
    const match = check({ ...encrypted(sent), certificatePem: sent.certificatePem });
    expect(match).toEqual({ ok: true, privateKeyPem: toPkcs1(sent.keyPem) });
    expect(outcomeOf(check({ ...encrypted(sent), certificatePem: own.certificatePem }))).toBe('KEY_CHANGED');
  });

  test('is refused if it was encrypted for a different key pair', () => {
    const toAnother = { ...encrypted(sent), nodeEcdhPublic: newX25519Pair().publicKey };
    expect(outcomeOf(check(toAnother))).toBe('KEY_CHANGED');
    expect(outcomeOf(check(encrypted(sent), { ...keys, ecdhKeyPair: undefined }))).toBe('KEY_CHANGED');
    expect(outcomeOf(check({ nodeEcdhPublic: newX25519Pair().publicKey }))).toBe('KEY_CHANGED');
  });

  test('is an invalid argument if it cannot be decrypted', () => {
    const otherSecret = { ...encrypted(sent), provisionerEcdhPublic: newX25519Pair().publicKey };
    expect(outcomeOf(check(otherSecret))).toBe('ARGUMENT_INVALID key_pem');
  });

  test('can be an EC key', () => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const keyPem = privateKey
      .export({ format: 'pem', type: 'sec1', cipher: 'aes-256-cbc', passphrase })
      .toString();
    expect(outcomeOf(check({ ...encrypted(sent), keyPem }))).toBe('matches');
  });
});

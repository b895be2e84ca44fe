import { describe, expect, test } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { TrustError } from '../../../../shared/trust/trust-error.ts';
import { makeCertificate } from '../../../../test/support/certificates.ts';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import type { HelperReply } from '../../model/helper.ts';
import { type Decision, type DecisionContext, decide } from './decision.ts';

const publicKeys = { nodeEcdhPublic: Buffer.alloc(32, 1), provisionerEcdhPublic: Buffer.alloc(32, 2) };
const context: DecisionContext = {
  identity: 'n1.example.net',
  features: { jwt: true, ed25519: true, upgrades: true },
  node: { version: '0.29.4', upgradable: true },
  upgradesRepository: 'http://repo.example/',
  upgradesOptional: false,
  upgradedFrom: [],
  publicKey: 'ab'.repeat(32),
  encryptKey: (key) => ({ ...publicKeys, pem: `encrypted ${key.reveal()}` }),
  now: 1_800_000_000,
  serverJwtValidityMs: 3_600_000,
};

const configuration = new Map([['identity', 'n1.example.net']]);

function decided(reply: Partial<HelperReply>, change: Partial<DecisionContext> = {}): Decision {
  return decide(helperReply({ configuration, ...reply }), { ...context, ...change });
}

describe('decisions that end a run', () => {
  test('a long helper message is truncated', () => {
    const msg = 'ä'.repeat(100_000);
    const given = 'ä'.repeat(1_024);
    expect(decided({ defer: true, msg })).toMatchObject({ kind: 'DEFER', message: given });
    expect(decided({ shutdown: true, msg })).toMatchObject({ kind: 'SHUT_DOWN', message: given });
  });

  test('defer takes precedence over shutdown and upgrade', () => {
    expect(decided({ defer: true, shutdown: true, msg: 'later', retryAfterMs: 5, upgrade: '1' })).toEqual({
      kind: 'DEFER',
      message: 'later',
      retryAfterMs: 5,
    });
  });

  test('a shutdown needs no credentials', () => {
    expect(decided({ shutdown: true, msg: 'bye', key: new Secret('k') }, { encryptKey: undefined })).toEqual({
      kind: 'SHUT_DOWN',
      message: 'bye',
    });
  });

  test('an empty configuration fails the run', () => {
    expect(decided({ configuration: new Map() })).toMatchObject({ reason: 'EMPTY_CONFIGURATION' });
  });
});

describe('credentials', () => {
  test('are a server token and an encrypted key', () => {
    expect(decided({ key: new Secret('k') })).toMatchObject({
      kind: 'CONFIGURE',
      credentials: {
        server: { claims: { identity: 'n1.example.net', publicKey: context.publicKey } },
        key: { ...publicKeys, pem: 'encrypted k' },
      },
    });
  });

  test('are empty if the features are off and the helper returns no key', () => {
    const features = { jwt: false, ed25519: false, upgrades: false };
    expect(decided({}, { features, publicKey: undefined, encryptKey: undefined })).toMatchObject({
      kind: 'CONFIGURE',
      credentials: { server: undefined, key: undefined },
    });
  });

  test('fail the run if they would expire immediately', () => {
    expect(decided({ serverClaims: { exp: 5 } })).toMatchObject({ reason: 'SERVER_CLAIMS_EXPIRED' });
  });

  test('the expiry is ignored if no token is issued', () => {
    const features = { jwt: true, ed25519: false, upgrades: false };
    expect(decided({ serverClaims: { exp: 5 } }, { features })).toMatchObject({ kind: 'CONFIGURE' });
  });

  test('a key fails the run if there was no key exchange', () => {
    const key = new Secret('k');
    const off = { jwt: false, ed25519: false, upgrades: false };
    expect(decided({ key }, { encryptKey: undefined, features: off })).toMatchObject({
      reason: 'KEY_INVALID',
      message: expect.stringContaining('features.jwt'),
    });
    expect(decided({ key }, { encryptKey: undefined })).toMatchObject({ reason: 'KEY_INVALID' });
  });

  test("a key that does not match its certificate fails the run, under the profile's name", async () => {
    const [own, other] = await Promise.all([makeCertificate(), makeCertificate({ key: 'RSA' })]);
    const reply = { key: new Secret(own.keyPem), profile: { name: 'web', revision: '1' } };
    expect(decided({ ...reply, certificate: own.certificatePem + other.certificatePem }).kind).toBe(
      'CONFIGURE',
    );
    expect(decided({ ...reply, certificate: other.certificatePem + own.certificatePem })).toMatchObject({
      reason: 'KEY_INVALID',
      message: expect.stringMatching(/^supplied_certificate.key of the profile web .* does not match/),
    });
  });

  test.each(['P-256', 'RSA'] as const)('a supplied %s key is accepted', async (key) => {
    const { keyPem } = await makeCertificate(key === 'RSA' ? { key } : {});
    expect(decided({ key: new Secret(keyPem) }).kind).toBe('CONFIGURE');
  });

  test('an invalid key fails the run', () => {
    const encryptKey = () => {
      throw new TrustError('MALFORMED', 'the key is no PEM');
    };
    expect(decided({ key: new Secret('k') }, { encryptKey })).toMatchObject({
      reason: 'KEY_INVALID',
      message: expect.stringContaining('no PEM'),
    });
  });
});

describe('upgrades', () => {
  test('a different version causes an upgrade, with credentials', () => {
    expect(decided({ upgrade: '0.30.0' })).toMatchObject({
      kind: 'UPGRADE',
      target: '0.30.0',
      repository: 'http://repo.example/',
      credentials: { server: expect.anything() },
    });
  });

  test('an upgrade needs no configuration', () => {
    expect(decided({ upgrade: '0.30.0', configuration: new Map() })).toMatchObject({ kind: 'UPGRADE' });
  });

  test.each<[string, Partial<HelperReply>, Partial<DecisionContext>]>([
    ['no upgrade is requested', {}, {}],
    ['the versions are equal', { upgrade: '0.29.4' }, { node: { version: '0.29.4', upgradable: false } }],
    ['the versions are equal by comparison', { upgrade: '0:0.29.4' }, {}],
    ['the feature is off', { upgrade: '9' }, { features: { jwt: true, ed25519: true, upgrades: false } }],
  ])('the node is configured if %s', (_what, reply, change) => {
    expect(decided(reply, change)).toMatchObject({ kind: 'CONFIGURE', upgradeRefused: undefined });
  });

  test.each<[string, Partial<DecisionContext>]>([
    ['the node did not report its version', { node: { version: '', upgradable: true } }],
    ['the node cannot upgrade itself', { node: { version: '0.29.4', upgradable: false } }],
    ['upgrades_repository is not set', { upgradesRepository: undefined }],
  ])('%s: refused, or skipped if upgrades are optional', (why, change) => {
    const message = `cannot upgrade to release 0.30.0: ${why}`;
    expect(decided({ upgrade: '0.30.0' }, change)).toEqual({
      kind: 'UPGRADE_FAILED',
      reason: 'UPGRADE_REFUSED',
      message,
    });
    expect(decided({ upgrade: '0.30.0' }, { ...change, upgradesOptional: true })).toMatchObject({
      kind: 'CONFIGURE',
      upgradeRefused: message,
    });
  });

  test.each([
    ['a long text', '7'.repeat(257), 'it has 257 characters, more than 256'],
    ['a line break', '2.0\n', 'it has a control character'],
    ['a secret in its place', '-----BEGIN PRIVATE KEY-----\nMC4CAQ', 'it has a control character'],
  ])('an invalid version, such as %s, is not quoted in the message', (_what, upgrade, why) => {
    const message = `the helper's upgrade field is not a valid version: ${why}`;
    expect(decided({ upgrade })).toEqual({ kind: 'UPGRADE_FAILED', reason: 'UPGRADE_REFUSED', message });
    expect(decided({ upgrade }, { upgradesOptional: true })).toMatchObject({
      kind: 'CONFIGURE',
      upgradeRefused: message,
    });
  });

  test('an older version also causes an upgrade', () => {
    expect(decided({ upgrade: '0.28.0' })).toMatchObject({ kind: 'UPGRADE', target: '0.28.0' });
  });

  test.each<[string, string[]]>([
    ['three upgrades from the current version', ['0.29.4', '0.29.4', '0.29.4']],
    ['three upgrades from equivalent versions', ['0.29.4', '0:0.29.4', '0.29.04']],
    [
      'three upgrades from the current version among others',
      ['0.29.4', '0.30.0', '0.29.4', '0.30.0', '0.29.4'],
    ],
  ])('%s count as a loop, or are skipped if upgrades are optional', (_what, upgradedFrom) => {
    const message =
      'cannot upgrade to release 0.31.0: the node is at 0.29.4 again after 3 upgrades from that version';
    expect(decided({ upgrade: '0.31.0' }, { upgradedFrom })).toEqual({
      kind: 'UPGRADE_FAILED',
      reason: 'UPGRADE_LOOP',
      message,
    });
    expect(decided({ upgrade: '0.31.0' }, { upgradedFrom, upgradesOptional: true })).toMatchObject({
      kind: 'CONFIGURE',
      upgradeRefused: message,
    });
  });

  test('two upgrades from the current version and several from others are not a loop', () => {
    const upgradedFrom = ['0.29.4', '0.1', '0.2', '0.3', '0.3', '0.3', '0.29.4'];
    expect(decided({ upgrade: '0.30.0' }, { upgradedFrom })).toMatchObject({ kind: 'UPGRADE' });
  });

  test('16 consecutive upgrades are a loop even if their versions differ', () => {
    const upgradedFrom = Array.from({ length: 16 }, (_, index) => `0.1.${index}`);
    expect(decided({ upgrade: '0.30.0' }, { upgradedFrom: upgradedFrom.slice(1) })).toMatchObject({
      kind: 'UPGRADE',
    });
    expect(decided({ upgrade: '0.30.0' }, { upgradedFrom })).toEqual({
      kind: 'UPGRADE_FAILED',
      reason: 'UPGRADE_LOOP',
      message: 'cannot upgrade to release 0.30.0: 16 consecutive upgrades have not reached it',
    });
  });

  test('a node that has the target version or cannot upgrade is not in a loop', () => {
    const upgradedFrom = ['0.29.4', '0.29.4', '0.29.4'];
    expect(decided({ upgrade: '0.29.4' }, { upgradedFrom })).toMatchObject({ kind: 'CONFIGURE' });
    const node = { version: '0.29.4', upgradable: false };
    expect(decided({ upgrade: '0.30.0' }, { upgradedFrom, node })).toMatchObject({
      reason: 'UPGRADE_REFUSED',
    });
  });
});

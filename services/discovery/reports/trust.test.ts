import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { beforeAll, describe, expect, it } from 'vitest';
import { issueCertificate } from '../../../shared/trust/issue-certificate.ts';
import { keyFingerprint } from '../../../shared/trust/node-key.ts';
import { certificateSha256, signReport } from '../../../shared/trust/report-envelope.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import { identity } from '../../../test/support/node-events.ts';
import { Bindings } from '../registry/bindings.ts';
import { type Envelope, ReportTrust } from './trust.ts';

const report = Buffer.from('report content');
const none: Buffer = Buffer.of();
const sentinel = 'eyJhbGciOiJFZERTQSJ9.the-token.of-the-site';

let certificate: Buffer = none;
let signature: Buffer = none;

beforeAll(async () => {
  const issued = await issueCertificate({
    commonName: 'a.example',
    notBefore: new Date(0),
    notAfter: new Date('2031-01-01'),
  });
  certificate = Buffer.from(new X509Certificate(issued.certificatePem).raw);
  signature = signReport(report, createPrivateKey(issued.keyPem));
});

/** A verifier that accepts one token until it expires. */
const tokens = {
  verify: async (token: string, now: number) => {
    if (token !== sentinel) throw new TrustError('SIGNATURE', 'it is signed by another key');
    if (now > Date.UTC(2030, 0, 1, 1) / 1000) throw new TrustError('EXPIRED', 'it expired at 01:00');
    return {} as never;
  },
};

function trust(options: { readonly certificateNeeded?: boolean; readonly tokens?: typeof tokens } = {}) {
  const clock = new FakeClock();
  const checked = new ReportTrust({
    clock,
    maxBoots: 10,
    certificateNeeded: true,
    tokens: undefined,
    bindings: new Bindings(clock),
    ...options,
  });
  const check = async ({
    authorization = [],
    ...over
  }: Partial<Envelope> & { authorization?: string[] } = {}) => {
    const signed = checked.checkSignature({ report, certificate, signature, ...over });
    if (signed.kind === 'REFUSED') return signed;
    const trusted = await checked.authorise(signed, authorization, undefined);
    return trusted.kind === 'REFUSED'
      ? trusted
      : { ...trusted, certificateSha256: signed.sender?.certificateSha256 ?? '' };
  };
  return { clock, check };
}

describe('a report', () => {
  it('with a valid signature is attributed to its certificate', async () => {
    expect(await trust().check()).toEqual({
      kind: 'TRUSTED',
      certificateSha256: certificateSha256(certificate),
    });
  });

  it.each<[string, () => Partial<Envelope>]>([
    ['with neither certificate nor signature', () => ({ certificate: none, signature: none })],
    ['without a signature', () => ({ signature: none })],
    ['without a certificate', () => ({ certificate: none })],
    ['with altered content', () => ({ report: Buffer.from('altered content') })],
    ['with a malformed certificate', () => ({ certificate: Buffer.from('junk') })],
    [
      'with trailing bytes after its certificate',
      () => ({ certificate: Buffer.concat([certificate, none, report]) }),
    ],
    ['with a wrong signature', () => ({ signature: Buffer.alloc(signature.length, 7) })],
    [
      'signed by another key',
      () => ({ signature: signReport(report, generateKeyPairSync('ed25519').privateKey) }),
    ],
  ])('%s is refused', async (_what, over) => {
    const outcome = await trust().check(over());
    expect(outcome).toMatchObject({ kind: 'REFUSED', reason: 'SIGNATURE_INVALID' });
  });

  it('needs no certificate in insecure mode, but is verified if it has one', async () => {
    const { check } = trust({ certificateNeeded: false });
    const bare = { certificate: none, signature: none };
    expect(await check(bare)).toEqual({ kind: 'TRUSTED', certificateSha256: '' });
    expect(await check()).toMatchObject({ kind: 'TRUSTED' });
    expect(await check({ signature: none })).toMatchObject({ reason: 'SIGNATURE_INVALID' });
    expect(await check({ certificate: none })).toMatchObject({ reason: 'SIGNATURE_INVALID' });
  });
});

describe('the token of a report', () => {
  it('is verified if a key is configured, even in insecure mode', async () => {
    const { check } = trust({ tokens, certificateNeeded: false });
    const bare = { certificate: none, signature: none };
    const good = { kind: 'TRUSTED' };
    expect(await check({ authorization: [`Bearer ${sentinel}`] })).toMatchObject(good);
    expect(await check({ authorization: [`bearer  ${sentinel}`], ...bare })).toMatchObject(good);
    expect(await check(bare)).toMatchObject({ reason: 'TOKEN_INVALID' });
    expect(await trust().check({ authorization: ['Bearer other'] })).toMatchObject(good);
  });

  it.each([
    [[], /without a provisioning token/],
    [[sentinel], /"Bearer TOKEN"/],
    [['Bearer '], /"Bearer TOKEN"/],
    [[`Basic ${sentinel}`], /"Bearer TOKEN"/],
    [[`Bearer ${sentinel}`, `Bearer ${sentinel}`], /expected one/],
    [[`Bearer ${sentinel} more`], /"Bearer TOKEN"/],
    [[`Bearer x${sentinel}`], /it is signed by another key/],
  ])('is refused for %j, with a message that does not contain the token', async (authorization, why) => {
    const outcome = await trust({ tokens }).check({ authorization });
    expect(outcome).toMatchObject({ reason: 'TOKEN_INVALID', message: expect.stringMatching(why) });
    expect(JSON.stringify(outcome)).not.toContain(sentinel);
  });

  it('is refused after it expires', async () => {
    const { clock, check } = trust({ tokens });
    await clock.advance(3_700_000);
    expect(await check({ authorization: [`Bearer ${sentinel}`] })).toMatchObject({
      message: 'it expired at 01:00',
    });
  });

  it('is not checked if the signature is invalid', async () => {
    const outcome = await trust({ tokens }).check({ signature: none, authorization: [] });
    expect(outcome).toMatchObject({ reason: 'SIGNATURE_INVALID' });
  });
});

it.each([
  ['REVOKED', 'TOKEN_REVOKED'],
  ['EXPIRED', 'KEY_MISMATCH'],
] as const)('refuses a claim on a bound name whose token is %s with %s', async (fault, reason) => {
  const { registry, clock } = new RegistryHarness();
  const bound = { identity: identity('n1'), nodeKey: keyFingerprint(Buffer.of(1)) };
  registry.bind({ ...bound, rebindableForMs: 0, retired: false, announce: false });
  const checked = new ReportTrust({
    clock,
    maxBoots: 10,
    certificateNeeded: false,
    tokens: { verify: () => Promise.reject(new TrustError(fault, 'refused')) },
    bindings: registry.bindings,
  });
  const claimant = { ...bound, nodeKey: keyFingerprint(Buffer.of(2)) };
  expect(
    await checked.authorise({ kind: 'SIGNED', sender: undefined }, ['Bearer token'], claimant),
  ).toMatchObject({ reason });
});

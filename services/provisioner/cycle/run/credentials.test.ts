import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { decryptKey, sharedSecret } from '../../../../shared/trust/key-transfer.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { createServerTokenIssuer, verifyServerToken } from '../../../../shared/trust/server-token.ts';
import { makeCsr } from '../../../../test/support/csr-maker.ts';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import { status, timedOut } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness, type RunHarnessOptions } from '../../../../test/support/harnesses/run-harness.ts';
import { SiteKeys } from '../../../../test/support/site-keys.ts';
import { encodeInput } from '../../content/helper/input.ts';
import type { RunResult } from './run.ts';

const site = new SiteKeys();
const pkcs1 = new Secret(
  generateKeyPairSync('rsa', { modulusLength: 2048 })
    .privateKey.export({ type: 'pkcs1', format: 'pem' })
    .toString(),
);

async function startHarness(options: RunHarnessOptions = {}) {
  const signing = site.signing(0);
  const harness = new RunHarness({
    features: { jwt: true, ed25519: true },
    enrolment: { tokens: site.verifier(), signing },
    ...options,
  });
  harness.node.keys.jwt = await site.token(harness.clock.now() / 1000);
  return { harness, signing };
}

function payloadOf(token: string): { readonly exp: number; readonly iat: number } {
  const [, payload = ''] = token.split('.');
  return JSON.parse(Buffer.from(payload, 'base64url').toString());
}

describe('a server token', () => {
  it("contains the helper's claims and the node's key, and is signed by the site", async () => {
    const { harness } = await startHarness();
    harness.helper.replies({
      serverClaims: { ou: 'acme', exp: 3600, collectives: ['a'], permissions: { streams: true } },
    });
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    const now = harness.clock.now() / 1000;
    const token = harness.node.committed[0]?.serverJwt ?? '';
    expect(await verifyServerToken(token, site.verificationKey, now)).toMatchObject({
      identity: harness.node.identity,
      publicKey: harness.node.keys.publicKey,
      ou: 'acme',
      collectives: ['a'],
      permissions: { streams: true, submission: false },
    });
    const { exp, iat } = payloadOf(token);
    expect(exp - iat).toBe(3600);
  });

  it('is signed once per pass, regardless of retries', async () => {
    const { harness, signing } = await startHarness();
    harness.node.fault(
      'configure',
      { kind: 'FAIL', failure: timedOut },
      { kind: 'LOSE_REPLY', failure: timedOut },
    );
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.count('configure')).toBe(2);
    expect(signing.asked).toBe(1);
  });

  it('fails the run before Configure if it would expire too soon', async () => {
    const { harness } = await startHarness();
    harness.helper.replies({ serverClaims: { exp: 59 } });
    expect((await harness.run()).outcome).toMatchObject({
      reason: 'SERVER_CLAIMS_EXPIRED',
      message: expect.stringContaining('server_claims.exp'),
    });
    expect(harness.node.count('configure')).toBe(0);
    expect(harness.steps.at(-1)).toBe('CREDENTIALS SERVER_CLAIMS_EXPIRED');
  });

  it('fails the run if signing throws an error', async () => {
    const { harness, signing } = await startHarness();
    const mint = () => Promise.reject(new Error('the key does not sign'));
    signing.state = { kind: 'USABLE', issuer: { expiresAt: undefined, mint } };
    expect((await harness.run()).outcome).toMatchObject({
      reason: 'SIGNING_FAILED',
      message: 'the key does not sign',
    });
    expect(harness.faults).toEqual([]);
  });

  it('is not issued if features.ed25519 is off or the node is shut down', async () => {
    const { harness, signing } = await startHarness();
    harness.helper.replies({ shutdown: true, msg: 'retired' });
    expect((await harness.run()).outcome.kind).toBe('SHUT_DOWN');
    expect(signing.asked).toBe(0);
    const plain = new RunHarness();
    await plain.run();
    expect(plain.node.committed[0]).toMatchObject({ serverJwt: '', sslDir: '' });
  });
});

describe('a run without usable signing credentials', () => {
  const why = '/etc/key: cannot be read: ENOENT';

  async function waitingRun(options: RunHarnessOptions = {}) {
    const { harness, signing } = await startHarness(options);
    signing.state = { kind: 'UNUSABLE', setting: 'jwt_signing_key', why };
    const run = harness.start();
    let result: RunResult | undefined;
    void run.finished.then((ended) => {
      result = ended;
    });
    while (signing.asked === 0) await settle();
    await harness.clock.advance(10_000);
    return { harness, signing, run, ended: () => result };
  }

  it('waits, checks about once a second and logs the reason once', async () => {
    const { harness, signing, ended } = await waitingRun();
    expect(ended()).toBeUndefined();
    expect(signing.asked).toBeGreaterThan(8);
    expect(signing.asked).toBeLessThan(13);
    expect(harness.infos).toEqual([`waiting for signing credentials: jwt_signing_key ${why}`]);
  });

  it('continues when they become usable, with a token issued at that time', async () => {
    const { harness, signing, run } = await waitingRun();
    harness.helper.replies({});
    const issuer = createServerTokenIssuer(site.seed, undefined, harness.clock.now() / 1000);
    signing.state = { kind: 'USABLE', issuer };
    const resumedAt = harness.clock.now() / 1000;
    expect((await harness.finish(run)).outcome.kind).toBe('PROVISIONED');
    const { exp, iat } = payloadOf(harness.node.committed[0]?.serverJwt ?? '');
    expect(iat).toBeGreaterThanOrEqual(Math.floor(resumedAt));
    expect(exp - iat).toBe(365 * 24 * 3600);
  });

  it('does not count the wait towards run_timeout', async () => {
    const { harness, signing, run, ended } = await waitingRun({
      runTimeoutMs: 60_000,
      features: { jwt: true, ed25519: true },
    });
    await harness.clock.advance(3_600_000);
    expect(ended()).toBeUndefined();
    signing.state = site.signing(0).state;
    expect((await harness.finish(run)).outcome.kind).toBe('PROVISIONED');
  });

  it.each(['PAUSED', 'STOPPING', 'RELEASED'] as const)(
    'ends immediately when interrupted: %s',
    async (cause) => {
      const { harness, run, ended } = await waitingRun();
      run.interrupt(cause);
      await settle();
      expect(ended()?.outcome).toEqual({ kind: 'CANCELLED', cause });
      expect(ended()?.fetched).toMatchObject({ token: {}, key: {} });
      expect(harness.node.openChannels).toBe(0);
    },
  );

  it('ends when another boot of its node is sighted', async () => {
    const { run, ended } = await waitingRun();
    run.interrupt('SUPERSEDED');
    await settle();
    expect(ended()?.outcome.kind).toBe('SUPERSEDED');
  });
});

it('an interruption ends a run while reading the signing credentials hangs', async () => {
  let asked = false;
  const current = () => {
    asked = true;
    return new Promise<never>(() => {});
  };
  const { harness } = await startHarness({
    enrolment: { tokens: site.verifier(), signing: { current } },
  });
  const run = harness.start();
  while (!asked) await settle();
  run.interrupt('STOPPING');
  expect((await harness.finish(run)).outcome).toEqual({ kind: 'CANCELLED', cause: 'STOPPING' });
});

describe('a key from the helper', () => {
  it('is encrypted for the node and sent with both public keys', async () => {
    const { harness } = await startHarness({ features: { jwt: true } });
    harness.helper.replies({ key: pkcs1, certificate: 'CERT', ssldir: '/ssl' });
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    const [sent] = harness.node.committed;
    const { exchange } = harness.node.keys;
    if (sent === undefined || exchange === undefined) throw new Error('nothing was sent');
    expect(sent.keyPem).toMatch(/^-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED/);
    const secret = sharedSecret(exchange.privateKey, sent.provisionerEcdhPublic);
    expect(decryptKey(sent.keyPem, secret).reveal()).toBe(pkcs1.reveal());
    expect(sent).toMatchObject({ sslDir: '/ssl', serverJwt: '' });
  });

  it('is encrypted again only if the run starts over', async () => {
    const { harness } = await startHarness({ features: { jwt: true } });
    harness.helper.replies({ key: pkcs1 });
    harness.node.fault(
      'configure',
      { kind: 'FAIL', failure: timedOut },
      { kind: 'FAIL', failure: status('FAILED_PRECONDITION', { reason: 'KEY_CHANGED' }) },
    );
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.count('getJwt')).toBe(2);
    expect(harness.node.committed).toHaveLength(1);
  });

  it('is not sent after starting over if the second reply has no key', async () => {
    const { harness } = await startHarness({ features: { jwt: true } });
    harness.helper.replies({ key: pkcs1 });
    harness.node.fault('configure', {
      kind: 'FAIL',
      failure: status('FAILED_PRECONDITION', { reason: 'KEY_CHANGED' }),
    });
    const run = harness.start();
    harness.node.onCall = ({ rpc }) => {
      if (rpc === 'configure') harness.helper.replies({});
    };
    expect((await harness.finish(run)).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.committed[0]?.keyPem).toBe('');
  });

  it.each([
    ['that is not PEM', new Secret('s3cret stuff that is no key, and much too long'), /PEM/],
    [
      'that is encrypted',
      new Secret(
        createPrivateKey(pkcs1.reveal())
          .export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'a' })
          .toString(),
      ),
      /remove its passphrase/,
    ],
  ])('%s fails the run without appearing in the message', async (_name, key, message) => {
    const { harness } = await startHarness({ features: { jwt: true } });
    harness.helper.replies({ key });
    const { outcome } = await harness.run();
    expect(outcome).toMatchObject({ reason: 'KEY_INVALID', message: expect.stringMatching(message) });
    expect(JSON.stringify(outcome)).not.toContain(key.reveal().slice(30, 60));
    expect(harness.node.count('configure')).toBe(0);
  });
});

describe('a certificate signing request', () => {
  it("is generated for the node's identity in every run and passed to the helper with its key", async () => {
    const harness = new RunHarness({ features: { pki: true } });
    harness.helper.replies({ defer: true });
    const { fetched } = await harness.run();
    harness.helper.replies({ certificate: 'CERT', ca: 'CA', ssldir: '/of/the/helper' });
    expect((await harness.run({ fetched })).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.count('generateCsr')).toBe(2);
    expect(harness.helper.inputs[1]?.csr).toMatchObject({
      csrPem: expect.stringContaining('BEGIN CERTIFICATE REQUEST'),
      publicKeyPem: expect.stringContaining('BEGIN PUBLIC KEY'),
      sslDir: '/etc/node/ssl',
    });
    expect(harness.node.committed[0]).toMatchObject({ sslDir: '/etc/node/ssl', certificatePem: 'CERT' });
  });

  it('is requested without retries', async () => {
    const harness = new RunHarness({ features: { pki: true } });
    harness.node.fault('generateCsr', { kind: 'FAIL', failure: timedOut });
    expect((await harness.run()).outcome).toMatchObject({ reason: 'RPC_FAILED' });
    expect(harness.node.count('generateCsr')).toBe(1);
  });

  it('fails the run if it names another node', async () => {
    const harness = new RunHarness({ features: { pki: true } });
    const make = harness.node.keys.generateCsr.bind(harness.node.keys);
    harness.node.keys.generateCsr = () => make('n9.example.net');
    expect((await harness.run()).outcome).toMatchObject({
      reason: 'CSR_INVALID',
      message: expect.stringContaining('n9.example.net'),
    });
    expect(harness.helper.inputs).toEqual([]);
  });

  it('fails the run if it is malformed', async () => {
    const harness = new RunHarness({ features: { pki: true } });
    harness.node.keys.generateCsr = async () => ({ csrPem: 'garbage', publicKeyPem: '', sslDir: '' });
    expect((await harness.run()).outcome).toMatchObject({ reason: 'CSR_INVALID' });
  });

  it('fails the run if its name is on the deny list', async () => {
    const harness = new RunHarness({
      features: { pki: true },
      enrolment: { denyList: { match: (name) => (name.startsWith('n1.') ? '^n1\\.' : undefined) } },
    });
    expect((await harness.run()).outcome).toMatchObject({
      reason: 'CSR_DENIED',
      message: expect.stringContaining('^n1'),
    });
  });

  it.each([
    [['*'], 'discovery.example.net', 'PROVISIONED'],
    [[], 'discovery.example.net', 'CSR_DENIED'],
    [[], 'N1.Example.NET.', 'PROVISIONED'],
    [['*.svc.example.net'], 'web.svc.example.net', 'PROVISIONED'],
    [['*.{identity}'], 'api.n1.example.net', 'PROVISIONED'],
    [['*.{identity}'], 'api.n2.example.net', 'CSR_DENIED'],
  ])(
    'with cert_allowed_names %j and the alternative name %s gives %s',
    async (allowedNames, name, result) => {
      const harness = new RunHarness({ features: { pki: true }, enrolment: { allowedNames } });
      const csrPem = makeCsr({ commonNames: [harness.node.identity], dns: [name] });
      harness.node.keys.generateCsr = async () => ({ csrPem, publicKeyPem: '', sslDir: '/ssl' });
      const { outcome } = await harness.run();
      expect(outcome.kind === 'FAILED' ? outcome.reason : outcome.kind).toBe(result);
      const namesForHelper = harness.helper.inputs.map(
        (input) => JSON.parse(encodeInput(input)).csr.dns_names,
      );
      expect(namesForHelper).toEqual(result === 'PROVISIONED' ? [[name]] : []);
    },
  );

  it('sends nothing if the reply has a certificate with a role', async () => {
    const harness = new RunHarness({
      features: { pki: true },
      enrolment: { certificateGuard: () => 'a role' },
    });
    expect((await harness.run()).outcome).toMatchObject({ reason: 'CERTIFICATE_DENIED' });
    expect(harness.node.count('configure')).toBe(0);
  });

  it("uses the helper's directory if the node reports none", async () => {
    const harness = new RunHarness({ features: { pki: true } });
    harness.node.keys.sslDir = '';
    harness.helper.answer = async () => helperReply({ ssldir: '/of/the/helper' });
    await harness.run();
    expect(harness.node.committed[0]?.sslDir).toBe('/of/the/helper');
  });
});

import { createHash, createHmac } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { Secret } from '../../../../shared/trust/secret.ts';
import { dropped, refused, status } from '../../../../test/support/fakes/fake-node-agent.ts';
import { RunHarness, type RunHarnessOptions } from '../../../../test/support/harnesses/run-harness.ts';
import { SiteKeys } from '../../../../test/support/site-keys.ts';

const site = new SiteKeys();

async function tokenHarness(options: RunHarnessOptions = {}) {
  const harness = new RunHarness({
    ...options,
    features: { jwt: true, ...options.features },
    enrolment: { tokens: site.verifier(), ...options.enrolment },
  });
  const now = harness.clock.now() / 1000;
  harness.node.keys.jwt = await site.token(now);
  return { harness, now };
}

async function keyHarness() {
  const signing = site.signing(0);
  const { harness } = await tokenHarness({ features: { ed25519: true }, enrolment: { signing } });
  return harness;
}

describe('a provisioning token', () => {
  it('is fetched and verified, and the helper receives its claims without the secret', async () => {
    const { harness } = await tokenHarness();
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.steps).toEqual(['IDENTIFY', 'GET_JWT', 'GET_INVENTORY', 'HELPER', 'CONFIGURE', 'RESTART']);
    const claims = JSON.parse(harness.helper.inputs[0]?.claimsJson ?? '');
    expect(claims).toMatchObject({ purpose: 'choria_provisioning', ou: 'choria' });
    expect(harness.helper.inputs[0]?.claimsJson).not.toContain('s3cret');
  });

  it('is cached until the node reboots', async () => {
    const { harness } = await tokenHarness();
    harness.helper.replies({ defer: true });
    const { fetched } = await harness.run();
    await harness.run({ fetched });
    expect(harness.node.count('getJwt')).toBe(1);
    expect(harness.helper.inputs[1]?.claimsJson).toBe(harness.helper.inputs[0]?.claimsJson);
    harness.node.reboot();
    await harness.run({ fetched });
    expect(harness.node.count('getJwt')).toBe(2);
  });

  it('is fetched again if the certificate changes, even with the same boot ID', async () => {
    const { harness } = await tokenHarness();
    const onCertificate = (certificateSha256: string) => ({
      node: { ...harness.sighted, certificateSha256 },
    });
    harness.helper.replies({ defer: true });
    const { fetched } = await harness.run(onCertificate('cc'));
    await harness.run({ ...onCertificate('cc'), fetched });
    expect(harness.node.count('getJwt')).toBe(1);
    await harness.run({ ...onCertificate('dd'), fetched });
    expect(harness.node.count('getJwt')).toBe(2);
    expect(harness.node.count('getInventory')).toBe(2);
  });

  it('is fetched again if it has expired', async () => {
    const { harness, now } = await tokenHarness();
    harness.node.keys.jwt = await site.token(now, { expiresAt: now + 30 });
    harness.helper.replies({ defer: true });
    const { fetched } = await harness.run();
    await harness.clock.advance(30_000);
    expect((await harness.run({ fetched })).outcome).toMatchObject({ reason: 'TOKEN_INVALID' });
  });

  it('is not fetched if features.jwt is off', async () => {
    const harness = new RunHarness();
    await harness.run();
    expect(harness.node.count('getJwt')).toBe(0);
    expect(harness.helper.inputs[0]?.claimsJson).toBeUndefined();
  });

  it('is requested at most three times', async () => {
    const { harness } = await tokenHarness();
    const fault = { kind: 'FAIL', failure: dropped } as const;
    harness.node.fault('getJwt', fault, fault, fault);
    expect((await harness.run()).outcome).toMatchObject({ reason: 'RPC_FAILED' });
    expect(harness.node.count('getJwt')).toBe(3);
  });

  function forge(claims: object, header: object, sign: (signed: string) => string): string {
    const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
    const signed = `${part(header)}.${part(claims)}`;
    return `${signed}.${sign(signed)}`;
  }
  const claims = { cht: 's3cret', chs: false, chpd: true, purpose: 'choria_provisioning' };

  const invalidTokens: [string, (now: number) => Promise<string> | string, RegExp][] = [
    ['of another site', (now) => new SiteKeys().token(now), /not signed by the key/],
    ['that has expired', (now) => site.token(now, { expiresAt: now - 1 }), /expired/],
    [
      'without a signature (alg none)',
      () => forge(claims, { alg: 'none', typ: 'JWT' }, () => ''),
      /none|signature|alg/,
    ],
    [
      'keyed with the public key (HS256)',
      () =>
        forge(claims, { alg: 'HS256', typ: 'JWT' }, (signed) =>
          createHmac('sha256', Buffer.from(site.publicKey, 'hex')).update(signed).digest('base64url'),
        ),
      /HS256|alg/,
    ],
    ['that is malformed', () => 'no token at all', /token/],
  ];
  it.each(invalidTokens)('%s fails the run without appearing in events', async (_name, make, rule) => {
    const { harness, now } = await tokenHarness();
    harness.node.keys.jwt = await make(now);
    const { outcome, fetched } = await harness.run();
    expect(outcome).toMatchObject({
      kind: 'FAILED',
      reason: 'TOKEN_INVALID',
      message: expect.stringMatching(rule),
    });
    expect(JSON.stringify(harness.sink.events)).not.toContain(harness.node.keys.jwt.slice(0, 40));
    expect(fetched?.token).toBeUndefined();
    expect(harness.helper.inputs).toEqual([]);
    expect(harness.node.count('getJwt')).toBe(1);
  });

  it.each([
    ['another secret', ['s3cret'], new Secret('other'), /different secret/],
    ['no secret', ['s3cret'], new Secret(''), /contains no secret/],
    ['a secret although the site has none', [], new Secret('s3cret'), /set token or token_file/],
  ])('with %s fails the run', async (_name, tokens, secret, message) => {
    const { harness, now } = await tokenHarness({ tokens });
    harness.node.keys.jwt = await site.token(now, { secret });
    expect((await harness.run()).outcome).toMatchObject({
      reason: 'SECRET_MISMATCH',
      message: expect.stringMatching(message),
    });
  });

  it('is accepted with an older secret from the list', async () => {
    const { harness, now } = await tokenHarness({ tokens: ['new', 'old'] });
    harness.node.secret = 'old';
    harness.node.keys.jwt = await site.token(now, { secret: new Secret('old') });
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
  });
});

describe('a node that lacks a required feature', () => {
  it.each([
    ['jwt', { jwt: true }],
    ['ed25519', { jwt: true, ed25519: true }],
    ['pki', { pki: true }],
  ] as const)('fails the run right after Identify: %s', async (feature, features) => {
    const { harness } = await tokenHarness({ features: { jwt: false, ...features } });
    harness.node.features = { ...harness.node.features, [feature]: false };
    expect((await harness.run()).outcome).toMatchObject({
      reason: 'FEATURE_MISSING',
      message: expect.stringContaining(`features.${feature}`),
    });
    expect(harness.node.calls.map(({ rpc }) => rpc)).toEqual(['identify']);
  });
});

describe('an ed25519 key', () => {
  it('is generated, verified, passed to the helper and given a server token', async () => {
    const harness = await keyHarness();
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.steps).toEqual([
      'IDENTIFY',
      'GET_JWT',
      'GENERATE_KEY',
      'GET_INVENTORY',
      'HELPER',
      'CREDENTIALS',
      'CONFIGURE',
      'RESTART',
    ]);
    const { key } = harness.helper.inputs[0] ?? {};
    expect(Buffer.from(key?.publicKey ?? []).toString('hex')).toBe(harness.node.keys.publicKey);
    expect(harness.node.committed[0]).toMatchObject({ sslDir: '/etc/node', keyPem: '' });
  });

  it('is cached for later runs of the same boot', async () => {
    const harness = await keyHarness();
    harness.helper.replies({ defer: true });
    const { fetched } = await harness.run();
    harness.helper.replies({});
    await harness.run({ fetched });
    expect(harness.node.count('generateKey')).toBe(1);
    expect(harness.node.committed[0]?.serverJwt).not.toBe('');
  });

  it('is requested with a new nonce in each of five attempts', async () => {
    const harness = await keyHarness();
    const nonces = new Set<string>();
    const make = harness.node.keys.generateKey.bind(harness.node.keys);
    harness.node.keys.generateKey = (identity, runId, nonce) => {
      nonces.add(Buffer.from(nonce).toString('hex'));
      return make(identity, runId, nonce);
    };
    const lost = { kind: 'LOSE_REPLY', failure: dropped } as const;
    harness.node.fault('generateKey', lost, lost, lost, lost);
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(nonces.size).toBe(5);
    for (const nonce of nonces) expect(nonce).toHaveLength(64);
  });

  type Challenge = [identity: string, runId: string, nonce: Uint8Array];
  const others: [string, (...challenge: Challenge) => Challenge][] = [
    ['another nonce', (identity, runId) => [identity, runId, createHash('sha256').digest()]],
    ['another run', (identity, _, nonce) => [identity, 'other', nonce]],
    ['another node', (_, runId, nonce) => ['n9', runId, nonce]],
  ];
  it.each(others)('with a signature for %s fails the run', async (_name, other) => {
    const harness = await keyHarness();
    const make = harness.node.keys.generateKey.bind(harness.node.keys);
    harness.node.keys.generateKey = (identity, runId, nonce) => make(...other(identity, runId, nonce));
    const { outcome, fetched } = await harness.run();
    expect(outcome).toMatchObject({ reason: 'KEY_PROOF_INVALID' });
    expect(fetched?.key).toBeUndefined();
    expect(harness.node.count('generateKey')).toBe(1);
    expect(harness.helper.inputs).toEqual([]);
  });
});

describe('cached node data', () => {
  it.each(['LOCKED', 'STALE_FENCE', 'KEY_CHANGED'])('is cleared after %s', async (reason) => {
    const harness = await keyHarness();
    const code = reason === 'KEY_CHANGED' ? 'FAILED_PRECONDITION' : 'ABORTED';
    const fault = { kind: 'FAIL', failure: status(code, { reason, retryAfterMs: 60_000 }) } as const;
    harness.node.fault('getInventory', fault, fault);
    expect((await harness.run()).fetched).toBeUndefined();
  });

  it('is fetched again by a run that starts over', async () => {
    const harness = await keyHarness();
    harness.node.fault('configure', {
      kind: 'FAIL',
      failure: status('FAILED_PRECONDITION', { reason: 'KEY_CHANGED' }),
    });
    expect((await harness.run()).outcome.kind).toBe('PROVISIONED');
    expect(harness.node.count('getJwt')).toBe(2);
    expect(harness.node.count('generateKey')).toBe(2);
  });

  it('is kept if the node is temporarily unreachable', async () => {
    const harness = await keyHarness();
    const fault = { kind: 'FAIL', failure: refused } as const;
    harness.node.fault('getInventory', fault, fault, fault, fault, fault);
    const { outcome, fetched } = await harness.run();
    expect(outcome).toMatchObject({ reason: 'RPC_FAILED' });
    expect(fetched).toMatchObject({ token: {}, key: {} });
  });
});

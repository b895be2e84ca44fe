import { randomBytes } from 'node:crypto';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import { ConfigError } from '../../../shared/config-error.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { makeAuthority, makeCertificate } from '../../../test/support/certificates.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { helperReply } from '../../../test/support/fakes/fake-helper.ts';
import { SiteKeys } from '../../../test/support/site-keys.ts';
import { TlsFolder } from '../../../test/support/tls-folder.ts';
import { loadProvisionerConfig } from '../config.ts';
import { openTrust } from './trust.ts';

let folder: string;
const site = new SiteKeys();

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-trust-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

function open(settings: Readonly<Record<string, unknown>>) {
  const file = join(folder, 'provisioner.yaml');
  const minimal = { tls: { mode: 'insecure' }, discovery: ['d:1'], helper: 'h', features: { jwt: false } };
  writeFileSync(file, stringify({ ...minimal, ...settings }));
  const { config } = loadProvisionerConfig({ file, env: {} });
  const lines: string[] = [];
  const write = (line: string) => lines.push(line);
  const log = loggerTo({ write }, { service: 'provisioner', site: 'lab', level: 'debug' });
  const clock = new FakeClock();
  return { lines, clock, trust: openTrust(config, { clock, log }) };
}

async function problemsOf(settings: Readonly<Record<string, unknown>>): Promise<string[]> {
  const error = await open(settings).trust.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  if (!(error instanceof ConfigError)) throw new Error(`expected a ConfigError, got ${String(error)}`);
  return error.problems.map(({ path, message }) => `${path}: ${message}`);
}

const keys = { jwt_verify_cert: site.publicKey, jwt_signing_key: 'signing.seed' };

describe('openTrust', () => {
  it('applies stored revocations to enrolment without the revoked_tokens setting', async () => {
    const now = Date.now() / 1000;
    const token = await site.token(now);
    const trust = await open({ features: { jwt: true }, jwt_verify_cert: site.publicKey }).trust;
    onTestFinished(trust.close);
    trust.tokenRevocations?.stored.add(readProvisioningToken(token).fingerprint);
    await expect(trust.enrolment.tokens?.verify(token, now)).rejects.toMatchObject({ fault: 'REVOKED' });
  });

  it('applies revoked_tokens, cert_allowed_names and tls.roles to enrolment', async () => {
    const validity = { notBefore: new Date('2020-01-01'), notAfter: new Date('2099-01-01') };
    const issuer = await makeAuthority(validity);
    const files = new TlsFolder();
    onTestFinished(() => files.remove());
    files.put(await makeCertificate({ issuer, ...validity }), [issuer]);
    const now = Date.now() / 1000;
    const token = await site.token(now);
    writeFileSync(join(folder, 'revoked'), `sha256:${readProvisioningToken(token).fingerprint}`);
    const { enrolment, close } = await open({
      tls: { ...files.paths, roles: { operator: ['DNS:.*\\.ops\\.example\\.net'] } },
      features: { jwt: true, pki: true },
      jwt_verify_cert: site.publicKey,
      revoked_tokens: 'revoked',
      cert_allowed_names: [],
    }).trust;
    onTestFinished(close);
    await expect(enrolment.tokens?.verify(token, now)).rejects.toMatchObject({ fault: 'REVOKED' });
    expect(enrolment.allowedNames).toEqual([]);
    const operator = await makeCertificate({ issuer, dns: ['x.ops.example.net'], usages: ['clientAuth'] });
    expect(enrolment.certificateGuard?.(helperReply({ certificate: operator.certificatePem }))).toContain(
      'role operator',
    );
  });

  it('reports all unusable files at once, with their paths', async () => {
    const problems = await problemsOf({
      tls: { cert: 'cert.pem', key: 'key.pem', ca: 'ca.pem' },
      features: { ed25519: true },
      jwt_verify_cert: 'org.pem',
      jwt_signing_key: 'signing.seed',
    });
    expect(problems).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/^tls\.cert: /),
        expect.stringContaining(`jwt_verify_cert: there is no file ${join(folder, 'org.pem')}`),
        expect.stringContaining(`jwt_signing_key: ${join(folder, 'signing.seed')}: cannot be read`),
      ]),
    );
  });

  it.each([
    [
      'an invalid signing key',
      randomBytes(31).toString('hex'),
      undefined,
      /^jwt_signing_key: .*signing\.seed/,
    ],
    ['an invalid signing token', site.seed, 'no token', /^jwt_signing_token: .*token\.jwt/],
  ])('rejects %s without quoting it', async (_name, key, token, problem) => {
    writeFileSync(join(folder, 'signing.seed'), key);
    writeFileSync(join(folder, 'token.jwt'), token ?? '');
    const given = token === undefined ? {} : { jwt_signing_token: 'token.jwt' };
    const problems = await problemsOf({ features: { ed25519: true }, ...keys, ...given });
    expect(problems).toEqual([expect.stringMatching(problem)]);
    expect(problems.join()).not.toContain(key);
  });

  it.each([
    ['the public key', site.publicKey],
    ['the seed', site.seed],
  ])('rejects %s as both the signing key and the verification key', async (_name, key) => {
    writeFileSync(join(folder, 'signing.seed'), `${key.toUpperCase()}\n`);
    const problems = await problemsOf({ features: { ed25519: true }, ...keys, jwt_verify_cert: key });
    expect(problems).toEqual([expect.stringMatching(/^jwt_signing_key: .*the same as jwt_verify_cert/)]);
    expect(problems.join().toLowerCase()).not.toContain(key);
  });

  it('warns about world-readable secrets', async () => {
    for (const [file, text] of [
      ['signing.seed', site.seed],
      ['tokens', 'secret'],
    ] as const) {
      writeFileSync(join(folder, file), text);
      chmodSync(join(folder, file), 0o644);
    }
    const { trust, lines } = open({ features: { ed25519: true }, ...keys, token_file: 'tokens' });
    (await trust).close();
    expect(lines).toEqual([
      expect.stringMatching(/token_file: .*tokens is readable by every user/),
      expect.stringMatching(/jwt_signing_key: .*signing\.seed is readable by every user/),
    ]);
  });

  it('reports an invalid signing key even if the signing token is missing', async () => {
    writeFileSync(join(folder, 'signing.seed'), 'nonsense');
    const problems = await problemsOf({
      features: { ed25519: true },
      ...keys,
      jwt_signing_token: 'token.jwt',
    });
    expect(problems.map((problem) => problem.split(':')[0])).toEqual([
      'jwt_signing_key',
      'jwt_signing_token',
    ]);
  });

  it('does not need the files of a disabled feature', async () => {
    const { trust } = open(keys);
    const { enrolment, signing, tls, close } = await trust;
    expect(enrolment.tokens).toBeUndefined();
    expect(enrolment.signing).toBeUndefined();
    expect([signing, tls]).toEqual([undefined, undefined]);
    close();
  });

  it('denies the default names if cert_deny_list is empty', async () => {
    const opened = await open({
      features: { jwt: true },
      jwt_verify_cert: keys.jwt_verify_cert,
      cert_deny_list: [],
    }).trust;
    expect(opened.enrolment.denyList.match('bob.mcollective')).toBeDefined();
    opened.close();
  });

  it('verifies tokens, loads the signing key, and stops watching files when closed', async () => {
    writeFileSync(join(folder, 'signing.seed'), site.seed);
    writeFileSync(join(folder, 'tokens'), 'new\nold\n');
    const { trust, clock, lines } = open({
      features: { ed25519: true },
      ...keys,
      token_file: 'tokens',
      cert_deny_list: ['^bob$'],
    });
    const opened = await trust;
    const now = clock.now() / 1000;
    const verified = await opened.enrolment.tokens?.verify(await site.token(now), now);
    expect(verified?.secret?.reveal()).toBe('s3cret');
    expect((await opened.enrolment.signing?.current())?.kind).toBe('USABLE');
    expect(opened.tokens().map((token) => token.reveal())).toEqual(['new', 'old']);
    expect(opened.enrolment.denyList.match('bob')).toBe('^bob$');
    expect(opened.enrolment.denyList.match('x.mcollective')).toBeUndefined();
    opened.close();
    expect(clock.pendingTimers).toBe(0);
    expect(lines.join()).not.toContain(site.seed);
  });
});

describe('a reload repeats the startup checks:', () => {
  async function started() {
    writeFileSync(join(folder, 'signing.seed'), site.seed, { mode: 0o600 });
    writeFileSync(join(folder, 'site.public'), site.publicKey);
    writeFileSync(join(folder, 'secrets'), 'old', { mode: 0o600 });
    const settings = { features: { ed25519: true }, ...keys, jwt_verify_cert: 'site.public' };
    const { lines, clock, trust: opening } = open({ ...settings, token_file: 'secrets' });
    const trust = await opening;
    onTestFinished(() => trust.close());
    return { lines, clock, trust };
  }

  it('a signing key that is replaced by the public key signs nothing', async () => {
    const { trust } = await started();
    writeFileSync(join(folder, 'signing.seed'), `${site.publicKey}\n`);
    expect(await trust.signing?.current()).toMatchObject({ kind: 'UNUSABLE', setting: 'jwt_signing_key' });
  });

  it('a verification key that is replaced by the seed is not used', async () => {
    const { trust, clock, lines } = await started();
    const now = clock.now() / 1000;
    writeFileSync(join(folder, 'site.public'), `${site.seed}\n`);
    await expect(trust.enrolment.tokens?.verify(await site.token(now), now)).resolves.toBeDefined();
    expect(lines.join('')).toContain('jwt_verify_key_reload_failed');
  });

  it('an emptied token_file is ignored, and reported in the status', async () => {
    const { trust, clock } = await started();
    writeFileSync(join(folder, 'secrets'), '');
    while (trust.staleFiles().length === 0) await clock.advance(1000);
    expect(trust.staleFiles()).toEqual([
      { name: 'token_file', problem: expect.stringContaining('stay in use') },
    ]);
    expect(trust.tokens()).toHaveLength(1);
  });

  it('a world-readable signing key or token_file causes a warning', async () => {
    const { trust, clock, lines } = await started();
    for (const name of ['signing.seed', 'secrets']) chmodSync(join(folder, name), 0o644);
    writeFileSync(join(folder, 'secrets'), 'new');
    await trust.signing?.current();
    while (trust.tokens()[0]?.reveal() !== 'new') await clock.advance(1000);
    const warnings = lines.filter((line) => line.includes('file_world_readable'));
    expect(warnings).toEqual([
      expect.stringContaining('jwt_signing_key'),
      expect.stringContaining('token_file'),
    ]);
  });
});

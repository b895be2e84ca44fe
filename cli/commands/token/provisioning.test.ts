import { createHash, createPublicKey, generateKeyPairSync, verify, X509Certificate } from 'node:crypto';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

const now = new Date('2026-12-01T00:00:00.400Z');
const nowSeconds = 1_796_083_200;

let folder: string;
let token: string;
let seed: string;
let publicKey: string;

beforeEach(async () => {
  folder = testFolder();
  token = join(folder, 'provisioning.jwt');
  seed = join(folder, 'site.seed');
  publicKey = (await slipway(['keys', 'new', seed])).out.trim();
});

/** Runs the command with the site's key. */
function createToken(...options: string[]) {
  return slipway(['token', 'provisioning', token, '--signing-key', seed, ...options], { now });
}

/** Decodes the token and checks its signature, independently of the product's code. */
function decodeToken(key = `302a300506032b6570032100${publicKey}`, algorithm: string | null = null) {
  const [header = '', payload = '', signature = ''] = readFileSync(token, 'utf8').split('.');
  const decode = (part: string) => Buffer.from(part, 'base64url').toString('utf8');
  const spki = createPublicKey({ key: Buffer.from(key, 'hex'), format: 'der', type: 'spki' });
  const signed = verify(
    algorithm,
    Buffer.from(`${header}.${payload}`),
    spki,
    Buffer.from(signature, 'base64url'),
  );
  return { signed, header: decode(header), claims: JSON.parse(decode(payload)) as Record<string, unknown> };
}

describe('slipway token provisioning', () => {
  test("creates a signed token with the claims that agents read, in Choria's order", async () => {
    const { code, out } = await createToken('--default');
    expect(code).toBe(0);
    const { signed, header, claims } = decodeToken();
    expect(signed).toBe(true);
    expect(header).toBe('{"alg":"EdDSA","typ":"JWT"}');
    const secret = readFileSync(`${token}.secret`, 'utf8').trim();
    expect(Object.entries(claims)).toEqual([
      ['cht', secret],
      ['chs', false],
      ['chpd', true],
      ['extensions', null],
      ['ou', 'choria'],
      ['purpose', 'choria_provisioning'],
      ['iss', 'Choria Tokens Package'],
      ['sub', 'choria_provisioning'],
      ['exp', nowSeconds + 365 * 86_400],
      ['nbf', nowSeconds - 300],
      ['iat', nowSeconds],
      ['jti', expect.stringMatching(/^[0-9A-Za-z]{27}$/)],
    ]);
    expect(out).toContain(publicKey);
    expect(out).not.toContain(secret);
  });

  test('says to add a new secret to the existing ones, in its result and its help', async () => {
    const advice = /first line of the provisioner's\sexisting token_file.*new site, set token_file/s;
    expect((await createToken()).out).toMatch(advice);
    expect((await createToken('--help')).out).toMatch(advice);
  });

  test('writes files with mode 0600 and generates a 256-bit secret', async () => {
    await createToken();
    for (const file of [token, `${token}.secret`]) expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(readFileSync(token, 'utf8')).not.toContain('\n');
    expect(readFileSync(`${token}.secret`, 'utf8')).toMatch(/^[\w-]{43}\n$/);
  });

  test('maps every option to its claim', async () => {
    const passwordFile = join(folder, 'password');
    writeFileSync(passwordFile, 'br0ker\n');
    const { code } = await createToken(
      ...['--secret-file', passwordFile, '--validity', '90m', '--org', 'acme', '--extensions', '{"rack":7}'],
      ...['--url', 'nats://a:4222', '--url', 'nats://b:4222', '--srv', 'example.net', '--secure'],
      ...[
        '--username',
        'prov',
        '--password-file',
        passwordFile,
        '--registration',
        '/r.json',
        '--facts',
        '/f.json',
      ],
      ...['--protocol-v2', '--upgrades'],
    );
    expect(code).toBe(0);
    expect(decodeToken().claims).toMatchObject({
      cht: 'br0ker',
      chs: true,
      chu: 'nats://a:4222,nats://b:4222',
      chsrv: 'example.net',
      chpd: false,
      chrd: '/r.json',
      chf: '/f.json',
      chusr: 'prov',
      chpwd: 'br0ker',
      extensions: { rack: 7 },
      ou: 'acme',
      v2: true,
      update: true,
      exp: nowSeconds + 5400,
    });
    expect(() => statSync(`${token}.secret`)).toThrow('ENOENT');
  });

  test('reads the secret from the first line of standard input', async () => {
    const { code } = await slipway(
      ['token', 'provisioning', token, '--signing-key', seed, '--secret-file', '-', '--validity', 'never'],
      { input: 'newest\nolder\n' },
    );
    expect(code).toBe(0);
    expect(decodeToken().claims).toMatchObject({ cht: 'newest' });
    expect(decodeToken().claims).not.toHaveProperty('exp');
  });

  test("adds the hashes of the CA's certificate and key to the other extensions with --ca", async () => {
    const certs = join(folder, 'certs');
    await slipway(['certs', 'dev', certs]);
    const { raw, publicKey } = new X509Certificate(readFileSync(join(certs, 'ca.pem')));
    await createToken('--ca', join(certs, 'ca.pem'), '--extensions', '{"rack":7}');
    const hash = (der: Buffer) => createHash('sha256').update(der).digest('hex');
    expect(decodeToken().claims.extensions).toEqual({
      rack: 7,
      slipway_ca_sha256: hash(raw),
      slipway_ca_key_sha256: hash(publicKey.export({ type: 'spki', format: 'der' })),
    });
  });

  test('lists each --identity in the extensions', async () => {
    await createToken('--identity', 'Rack7-*.example.net', '--identity', 'db[0-9]');
    expect(decodeToken().claims.extensions).toEqual({
      slipway_identities: ['rack7-*.example.net', 'db[0-9]'],
    });
  });

  test.each([
    [['--identity', 'n{1,2}'], '"{" is not allowed'],
    [['--identity', ''], 'it is empty'],
    [['--extensions', '{"slipway_identities":[]}'], 'one or more patterns'],
    [Array.from({ length: 101 }, (_, n) => `--identity=n${n}`), 'limited to 100 patterns'],
  ])('rejects unusable identity patterns: %#', async (flags, message) => {
    expect(await createToken(...flags)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
  });

  test('signs with RS256 if the key is RSA', async () => {
    const { privateKey, publicKey: rsa } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const pem = join(folder, 'rsa.pem');
    writeFileSync(pem, privateKey.export({ format: 'pem', type: 'pkcs8' }));
    const { out } = await slipway(['token', 'provisioning', token, '--signing-key', pem]);
    const spki = rsa.export({ format: 'der', type: 'spki' }).toString('hex');
    expect(decodeToken(spki, 'sha256')).toMatchObject({
      signed: true,
      header: '{"alg":"RS256","typ":"JWT"}',
    });
    expect(out).toContain(String(rsa.export({ format: 'pem', type: 'spki' })));
  });

  test('warns if --ca or --default is missing', async () => {
    expect((await createToken()).err).toMatch(/without --ca: .*\nwithout --default: /);
    await slipway(['certs', 'dev', join(folder, 'certs')]);
    expect(await createToken('--force', '--default', '--ca', join(folder, 'certs/ca.pem'))).toMatchObject({
      err: '',
    });
  });

  test('does not replace the token or the secret without --force', async () => {
    await createToken();
    const before = readFileSync(token, 'utf8');
    const again = await createToken();
    expect(again.code).toBe(1);
    expect(again.err).toContain(`${token} and ${token}.secret already exist`);
    expect(readFileSync(token, 'utf8')).toBe(before);
    expect(await createToken('--force')).toMatchObject({ code: 0 });
    expect(readFileSync(token, 'utf8')).not.toBe(before);
  });
});

describe('slipway token provisioning exits with code 2', () => {
  async function expectUsageError(...options: string[]): Promise<string> {
    const { code, out, err } = await createToken(...options);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(() => statSync(token)).toThrow('ENOENT');
    return err;
  }

  test('for invalid option values', async () => {
    expect(await expectUsageError('--validity', '30')).toContain('30s');
    expect(await expectUsageError('--validity', '0s')).toContain('at least one second');
    expect(await expectUsageError('--extensions', '[1]')).toContain('JSON object');
    expect(await expectUsageError('--extensions', '{')).toContain('JSON object');
    expect(await expectUsageError('--token', 's3cret')).toContain('--token');
  });

  test('if the output would overwrite an input, even with --force', async () => {
    const before = readFileSync(seed, 'utf8');
    const { code, err } = await slipway(['token', 'provisioning', seed, '--signing-key', seed, '--force']);
    expect(code).toBe(2);
    expect(err).toContain('named twice');
    expect(readFileSync(seed, 'utf8')).toBe(before);
  });

  test('for invalid input files, naming them without printing their contents', async () => {
    const other = join(folder, 'other');
    writeFileSync(other, 'not a key\n');
    const wrongKey = await slipway(['token', 'provisioning', token, '--signing-key', other]);
    expect(wrongKey.code).toBe(2);
    expect(wrongKey.err).toContain(`${other} is not a valid signing key`);
    expect(wrongKey.err).not.toContain('not a key');
    expect(await expectUsageError('--ca', other)).toContain(`${other} is not a PEM certificate`);
    expect(await expectUsageError('--secret-file', join(folder, 'nowhere'))).toMatch(/nowhere/);
    writeFileSync(other, ' \n');
    expect(await expectUsageError('--secret-file', other)).toContain('is empty');
    expect(await expectUsageError('--secret-file', '-', '--password-file', '-')).toContain('standard input');
  });

  test('if --ca is not a CA certificate or contains two certificates', async () => {
    const certs = join(folder, 'certs');
    await slipway(['certs', 'dev', certs]);
    expect(await expectUsageError('--ca', join(certs, 'discovery.pem'))).toContain('not a CA certificate');
    const both = join(folder, 'both.pem');
    const ca = readFileSync(join(certs, 'ca.pem'), 'utf8');
    writeFileSync(both, ca + ca);
    expect(await expectUsageError('--ca', both)).toContain('2 certificates');
  });
});

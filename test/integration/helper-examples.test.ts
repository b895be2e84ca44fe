// Runs the x509 and organisation-issuer example helpers on real input, and verifies their certificates with OpenSSL.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { encodeInput } from '../../services/provisioner/content/helper/input.ts';
import { parseReply } from '../../services/provisioner/content/helper/reply.ts';
import type { HelperInput, HelperReply } from '../../services/provisioner/model/helper.ts';
import { inputOf as sampleInput } from './helper-support.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-examples-'));
});

afterEach(() => {
  rmSync(folder, { recursive: true });
});

/** Facts with a JSON injection attempt. */
const facts = {
  role: 'web',
  trap: '","csr":{"csr":"evil","public_key":"x","ssldir":"/evil"},"ed25519_pubkey":{',
};

interface NodeInput {
  readonly csr?: HelperInput['csr'];
  readonly key?: HelperInput['key'];
}

/** Returns the input that the provisioner sends to a helper. */
function inputOf(node: NodeInput): string {
  const { identity, inventory } = sampleInput();
  return encodeInput({ identity, inventory: { ...inventory, factsJson: JSON.stringify(facts) }, ...node });
}

function example(name: string): string {
  return fileURLToPath(new URL(`../../examples/helpers/${name}`, import.meta.url));
}

interface RunResult {
  readonly code: number | null;
  readonly reply: HelperReply | undefined;
  readonly err: string;
}

/** Runs an example helper. It inherits only PATH from this process. */
function run(name: string, input: string, env: Readonly<Record<string, string>> = {}): RunResult {
  const { status, stdout, stderr } = spawnSync(example(name), {
    input,
    encoding: 'utf8',
    env: { PATH: process.env.PATH, ...env },
  });
  return { code: status, reply: status === 0 ? parseReply(stdout) : undefined, err: stderr };
}

const hasPython = spawnSync('python3', ['--version']).status === 0;
const languages = [
  { language: 'sh', extension: 'sh', missing: false },
  { language: 'Python', extension: 'py', missing: !hasPython },
];

describe.each(languages)('the x509 example in $language', ({ extension, missing }) => {
  const name = `x509.${extension}`;

  /** Creates a node CSR that also requests a foreign DNS name. */
  function request(): NonNullable<HelperInput['csr']> {
    const subject = ['-subj', '/CN=n1.example.net'];
    const names = ['-addext', 'subjectAltName=DNS:n1.example.net,DNS:vault.example.net'];
    const made = spawnSync(
      'openssl',
      ['req', '-new', '-newkey', 'rsa:2048', '-nodes', '-keyout', 'node-key.pem', ...subject, ...names],
      { cwd: folder, encoding: 'utf8' },
    );
    const key = spawnSync('openssl', ['pkey', '-in', 'node-key.pem', '-pubout'], {
      cwd: folder,
      encoding: 'utf8',
    });
    return { csrPem: made.stdout, publicKeyPem: key.stdout, sslDir: '/etc/choria/ssl' };
  }

  /** Runs openssl in the test folder and returns its output. */
  function openssl(...args: string[]): string {
    const { stdout, stderr } = spawnSync('openssl', args, { cwd: folder, encoding: 'utf8' });
    return stdout + stderr;
  }

  test.skipIf(missing)("issues a valid certificate for the node's key and identity only", () => {
    const csr = request();
    const env = { X509_CA_DIR: join(folder, 'ca') };
    const { reply, err } = run(name, inputOf({ csr }), env);
    expect(reply, err).toMatchObject({ defer: false, ssldir: '/etc/choria/ssl' });
    expect(Object.fromEntries(reply?.configuration ?? [])).toMatchObject({
      identity: 'n1.example.net',
      'plugin.choria.server.provision': 'false',
      'plugin.security.provider': 'file',
      'plugin.security.file.certificate': '/etc/choria/ssl/certificate.pem',
      'plugin.security.file.key': '/etc/choria/ssl/private.pem',
      'plugin.security.file.ca': '/etc/choria/ssl/ca.pem',
    });
    writeFileSync(join(folder, 'certificate.pem'), reply?.certificate ?? '');
    writeFileSync(join(folder, 'ca.pem'), reply?.ca ?? '');
    expect(
      openssl('verify', '-x509_strict', '-purpose', 'sslclient', '-CAfile', 'ca.pem', 'certificate.pem'),
    ).toBe('certificate.pem: OK\n');
    const text = openssl('x509', '-in', 'certificate.pem', '-noout', '-text');
    expect(Date.parse(/Not Before: (.*)/.exec(text)?.[1] ?? '')).toBeLessThanOrEqual(Date.now() - 300_000);
    expect(text).toContain('CN = n1.example.net');
    expect(text).toContain('DNS:n1.example.net');
    expect(text).not.toContain('vault');
    expect(openssl('x509', '-in', 'certificate.pem', '-noout', '-pubkey')).toBe(
      openssl('pkey', '-in', 'node-key.pem', '-pubout'),
    );
  });

  test.skipIf(missing)('creates the CA once, readable only by its owner', () => {
    const csr = request();
    const env = { X509_CA_DIR: join(folder, 'ca') };
    const [first, second] = [run(name, inputOf({ csr }), env), run(name, inputOf({ csr }), env)];
    expect(first.reply?.ca).toMatch(/^-----BEGIN CERTIFICATE-----/);
    expect(second.reply?.ca).toBe(first.reply?.ca);
    expect(statSync(join(folder, 'ca/ca-with-key.pem')).mode & 0o777).toBe(0o600);
  });

  test.skipIf(missing)('defers if there is no CSR or the signing command fails temporarily', () => {
    expect(run(name, inputOf({})).reply).toMatchObject({
      defer: true,
      msg: expect.stringContaining('features.pki'),
      retryAfterMs: 60_000,
    });
    const busy = run(name, inputOf({ csr: request() }), { X509_CA: signingCommand('exit 75') });
    expect(busy.reply).toMatchObject({ defer: true, msg: expect.stringContaining('cannot sign now') });
  });

  test.skipIf(missing)('fails with the stderr of a failing signing command', () => {
    const broken = run(name, inputOf({ csr: request() }), {
      X509_CA: signingCommand('echo the vault is sealed >&2; exit 3'),
    });
    expect(broken.code).toBeGreaterThan(0);
    expect(broken.err).toContain('the vault is sealed');
  });

  function signingCommand(body: string): string {
    const file = join(folder, 'sign');
    writeFileSync(file, `#!/bin/sh\ncat >/dev/null\n${body}\n`, { mode: 0o755 });
    return file;
  }
});

describe('the CA of the examples', () => {
  test('is created once if several helpers start concurrently', async () => {
    const env = { ...process.env, X509_CA_DIR: join(folder, 'ca') };
    const script = `for i in 1 2 3 4; do "${example('x509-ca.sh')}" ca >"$1/$i" & done; wait`;
    expect(spawnSync('sh', ['-c', script, 'sh', folder], { env }).status).toBe(0);
    const seen = ['1', '2', '3', '4'].map((name) => readFileSync(join(folder, name), 'utf8'));
    expect(seen[0]).toMatch(/^-----BEGIN CERTIFICATE-----/);
    expect(new Set(seen).size).toBe(1);
  });

  test('fails with the cause, instead of deferring, if it cannot create its directory', () => {
    writeFileSync(join(folder, 'file'), '');
    const env = { ...process.env, X509_CA_DIR: join(folder, 'file/ca') };
    expect(spawnSync(example('x509-ca.sh'), ['ca'], { env, encoding: 'utf8' })).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('set X509_CA_DIR'),
    });
  });

  test('rejects a name with a line break, which would inject an OpenSSL setting', () => {
    const env = { ...process.env, X509_CA_DIR: join(folder, 'ca') };
    const { status, stderr } = spawnSync(example('x509-ca.sh'), ['sign', 'a\nb = c'], {
      env,
      encoding: 'utf8',
    });
    expect(status).toBe(2);
    expect(stderr).toContain('no identity');
    expect(existsSync(join(folder, 'ca'))).toBe(false);
  });
});

describe.each(languages)('the organisation-issuer example in $language', ({ extension, missing }) => {
  const name = `org-issuer.${extension}`;
  const key = { publicKey: Buffer.alloc(32, 1), directory: '/etc/choria', signature: Buffer.alloc(64, 2) };
  const issuer = 'c0'.repeat(32);

  test.skipIf(missing)('configures the seed file, the token file and the issuer', () => {
    const file = join(folder, 'issuer.public');
    writeFileSync(file, `${issuer}\n`);
    const { reply, err } = run(name, inputOf({ key }), { ORG_ISSUER_FILE: file });
    expect(reply, err).toMatchObject({
      defer: false,
      serverClaims: { exp: 31_536_000, permissions: { streams: true, submission: true } },
    });
    expect(Object.fromEntries(reply?.configuration ?? [])).toMatchObject({
      identity: 'n1.example.net',
      'plugin.choria.server.provision': 'false',
      'plugin.security.provider': 'choria',
      'plugin.security.issuer.names': 'choria',
      'plugin.security.issuer.choria.public': issuer,
      'plugin.security.choria.token_file': '/etc/choria/server.jwt',
      'plugin.security.choria.seed_file': '/etc/choria/server.seed',
    });
  });

  test.skipIf(missing)('fails if the issuer key is empty', () => {
    const file = join(folder, 'issuer.public');
    writeFileSync(file, '\n');
    expect(run(name, inputOf({ key }), { ORG_ISSUER_FILE: file })).toMatchObject({
      code: 1,
      err: expect.stringContaining('is empty'),
    });
  });

  test.skipIf(missing)('defers if the node key or the issuer key is missing', () => {
    expect(run(name, inputOf({})).reply).toMatchObject({
      defer: true,
      msg: expect.stringContaining('features.ed25519'),
    });
    const unknown = run(name, inputOf({ key }), { ORG_ISSUER_FILE: join(folder, 'nowhere') });
    expect(unknown.reply).toMatchObject({ defer: true, msg: expect.stringContaining('public key') });
  });
});

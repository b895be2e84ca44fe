import { execFileSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { chmodSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { Writable } from 'node:stream';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  dayMs,
  makeAuthority,
  makeCertificate,
  type TestCertificate,
  type TestCertificateOptions,
} from '../../test/support/certificates.ts';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { encodings } from '../../test/support/text-encodings.ts';
import { TlsFolder } from '../../test/support/tls-folder.ts';
import { ConfigError } from '../config-error.ts';
import { loggerTo } from '../telemetry/logger.ts';
import { TlsFiles } from './tls-files.ts';

let ca: TestCertificate;
let other: TestCertificate;
let service: TestCertificate;
let next: TestCertificate;

beforeAll(async () => {
  ca = await makeAuthority({ name: 'site CA' });
  other = await makeAuthority({ name: 'other CA' });
  service = await makeCertificate({ name: 'discovery', issuer: ca });
  next = await makeCertificate({ name: 'discovery', issuer: ca });
});

function folderWith(certificate: TestCertificate, ...authorities: TestCertificate[]): TlsFolder {
  const folder = new TlsFolder();
  onTestFinished(() => folder.remove());
  folder.put(certificate, authorities);
  return folder;
}

async function open(folder: TlsFolder, clock = new FakeClock(Date.now())) {
  const lines: string[] = [];
  const sink = new Writable({
    write: (line, _encoding, done) => {
      const { level, msg } = JSON.parse(String(line));
      lines.push(`${level}: ${msg}`);
      done();
    },
  });
  const log = loggerTo(sink, { service: 'test', site: 'test', level: 'info' });
  const files = await TlsFiles.open(folder.paths, { clock, log, usages: ['serverAuth', 'clientAuth'] });
  onTestFinished(() => files.close());
  return { files, lines, clock };
}

async function problemsOf(folder: TlsFolder): Promise<string[]> {
  try {
    await open(folder);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map(({ path, message }) => `${path}: ${message.replaceAll(`${folder.path}/`, '')}`);
  }
}

async function issued(options: TestCertificateOptions = {}): Promise<TestCertificate> {
  return makeCertificate({ name: 'discovery', issuer: ca, ...options });
}

describe('TLS files', () => {
  it.each(Object.entries(encodings))('give the same material in %s', async (_name, encode) => {
    const folder = folderWith(service, ca);
    for (const path of Object.values(folder.paths)) writeFileSync(path, encode(readFileSync(path, 'utf8')));
    const { caPem, keyPem } = (await open(folder)).files.current;
    expect(new X509Certificate(caPem).subject).toContain('site CA');
    expect(createPrivateKey(keyPem).type).toBe('private');
  });

  it('are rejected above the size limit', async () => {
    const folder = folderWith(service, ca);
    truncateSync(folder.paths.ca, 2 ** 31);
    expect(await problemsOf(folder)).toEqual([expect.stringContaining('the limit is 4194304')]);
  });

  it('provide the chain with and without its root', async () => {
    const intermediate = await makeAuthority({ name: 'between', issuer: ca });
    const leaf = await makeCertificate({ issuer: intermediate });
    const folder = folderWith(leaf, other, ca);
    folder.write('cert', `a comment\n${leaf.certificatePem}${intermediate.certificatePem}`);
    const { current } = (await open(folder)).files;
    expect(current.certificatePem).toBe(leaf.certificatePem + intermediate.certificatePem);
    expect(current.chainToRootPem).toBe(current.certificatePem + ca.certificatePem);
    expect(current.caPem).toBe(other.certificatePem + ca.certificatePem);
  });

  it('accept a root in the certificate file, an intermediate in the CA file, or no root', async () => {
    const intermediate = await makeAuthority({ name: 'between', issuer: ca });
    const leaf = await makeCertificate({ issuer: intermediate });
    const folder = folderWith(leaf, intermediate, ca);
    const { current } = (await open(folder)).files;
    expect(current.certificatePem).toBe(leaf.certificatePem + intermediate.certificatePem);
    folder.write('cert', leaf.certificatePem + intermediate.certificatePem + ca.certificatePem);
    expect((await open(folder)).files.current).toEqual({ ...current, caPem: expect.any(String) });
    folder.put(leaf, [intermediate]);
    expect((await open(folder)).files.current.chainToRootPem).toBe(current.certificatePem);
  });

  it('prefer the valid CA if an expired one has the same key', async () => {
    const past = { notBefore: new Date('2020-01-01T00:00:00Z'), notAfter: new Date('2021-01-01T00:00:00Z') };
    const old = await makeAuthority({ name: 'site CA', ...past });
    const renewed = await makeAuthority({ name: 'site CA', keys: old.keys });
    const leaf = await makeCertificate({ issuer: old });
    const folder = folderWith(leaf, old, renewed);
    const chain = leaf.certificatePem + renewed.certificatePem;
    expect((await open(folder)).files.current.chainToRootPem).toBe(chain + old.certificatePem);
    const valid = await makeAuthority({ name: 'site CA', keys: old.keys });
    folder.put(leaf, [renewed]);
    folder.write('cert', leaf.certificatePem + valid.certificatePem);
    expect((await open(folder)).files.current.chainToRootPem).toBe(chain + valid.certificatePem);
  });

  it.each(['P-256', 'ED25519', 'RSA'] as const)('accept %s keys', async (key) => {
    const leaf = await issued({ key });
    expect((await open(folderWith(leaf, ca))).files.current.keyPem).toBe(leaf.keyPem);
  });

  it('warn about a world-readable key', async () => {
    const folder = folderWith(service, ca);
    expect((await open(folder)).lines).toEqual([]);
    chmodSync(folder.paths.key, 0o644);
    expect((await open(folder)).lines).toEqual([
      expect.stringMatching(/^warn: tls\.key: .*key\.pem is readable by every user .*: chmod o-rwx /),
    ]);
  });
});

describe('opening TLS files reports', () => {
  it('missing files', async () => {
    const folder = folderWith(service, ca);
    rmSync(folder.paths.cert);
    rmSync(folder.paths.key);
    expect(await problemsOf(folder)).toEqual([
      expect.stringMatching(/^tls\.cert: cert\.pem: cannot be read: ENOENT/),
      expect.stringMatching(/^tls\.key: key\.pem: cannot be read: ENOENT/),
    ]);
  });

  it('files with the wrong content', async () => {
    const folder = folderWith(service, ca);
    folder.write('cert', service.keyPem);
    folder.write('key', service.certificatePem);
    folder.write('ca', '');
    expect(await problemsOf(folder)).toEqual([
      'tls.cert: cert.pem: contains no PEM certificate: it is a private key',
      'tls.key: key.pem: contains no PEM private key',
      'tls.ca: ca.pem: contains no PEM certificate: it is empty',
    ]);
  });

  it('a DER certificate, with a conversion hint', async () => {
    const folder = folderWith(service, ca);
    folder.write('cert', Buffer.from([0x30, 0x82, 0x01, 0x00]).toString('latin1'));
    expect(await problemsOf(folder)).toEqual([
      expect.stringMatching(/if it is DER, convert it: openssl x509/),
    ]);
  });

  it('a truncated or corrupt certificate', async () => {
    const folder = folderWith(service, ca);
    folder.write('cert', service.certificatePem.slice(0, -40));
    folder.write('ca', ca.certificatePem.replace(/^M.../m, 'AAAA'));
    expect(await problemsOf(folder)).toEqual([
      'tls.cert: cert.pem: contains a truncated certificate',
      expect.stringMatching(/^tls\.ca: ca\.pem: certificate 1 cannot be parsed: /),
    ]);
  });

  it('an encrypted key, with a decryption hint', async () => {
    const folder = folderWith(service, ca);
    for (const traditional of [[], ['-traditional']]) {
      const options = ['-aes256', '-passout', 'pass:x', ...traditional];
      folder.write('key', String(execFileSync('openssl', ['pkey', ...options], { input: service.keyPem })));
      expect(await problemsOf(folder)).toEqual([
        expect.stringMatching(/^tls\.key: key\.pem: is encrypted, .*\(openssl pkey -in FILE -out PLAIN\)$/),
      ]);
    }
  });

  it('a key that does not match the certificate', async () => {
    const folder = folderWith(service, ca);
    folder.write('key', next.keyPem);
    expect(await problemsOf(folder)).toEqual([
      'tls.key: key.pem: does not match the certificate in tls.cert',
    ]);
  });

  it('a certificate that has expired, or is not valid yet', async () => {
    const past = new Date('2020-02-01T00:00:00Z');
    const before = new Date('2020-01-01T00:00:00Z');
    const expired = await issued({ notBefore: before, notAfter: past });
    expect(await problemsOf(folderWith(expired, ca))).toEqual([
      'tls.cert: cert.pem: the certificate expired at 2020-02-01T00:00:00.000Z',
    ]);
    const early = await issued({ notBefore: new Date(Date.now() + dayMs) });
    expect(await problemsOf(folderWith(early, ca))).toEqual([
      expect.stringMatching(/^tls\.cert: cert\.pem: the certificate is not valid before \d{4}-/),
    ]);
  });

  it('an expired certificate from a CA that Slipway created, with the command that renews it', async () => {
    const issuer = await makeAuthority({ name: 'Slipway site CA 1' });
    const expired = await makeCertificate({ issuer, notBefore: new Date(0), notAfter: new Date(dayMs) });
    expect(await problemsOf(folderWith(expired, issuer))).toEqual([
      expect.stringContaining('slipway certs renew'),
    ]);
  });

  it('a certificate whose issuer has expired', async () => {
    const old = await makeAuthority({
      name: 'old CA',
      notAfter: new Date('2021-01-01T00:00:00Z'),
      notBefore: new Date('2020-01-01T00:00:00Z'),
    });
    expect(await problemsOf(folderWith(await makeCertificate({ issuer: old }), old))).toEqual([
      'tls.cert: cert.pem: the issuer certificate CN=old CA expired at 2021-01-01T00:00:00.000Z',
    ]);
  });

  it("a certificate from an untrusted CA, even one with a trusted CA's name", async () => {
    const impostor = await makeAuthority({ name: 'site CA' });
    for (const trusted of [other, impostor]) {
      expect(await problemsOf(folderWith(service, trusted))).toEqual([
        'tls.cert: cert.pem: the certificate does not chain to a CA in tls.ca: ' +
          'its issuer CN=site CA is missing',
      ]);
    }
  });

  it('a non-CA certificate in the CA file', async () => {
    expect(await problemsOf(folderWith(service, ca, next))).toEqual([
      'tls.ca: ca.pem: contains CN=discovery, which is not a CA certificate',
    ]);
  });

  it('a missing extended key usage', async () => {
    expect(await problemsOf(folderWith(await issued({ usages: ['serverAuth'] }), ca))).toEqual([
      'tls.cert: cert.pem: the certificate lacks the extended key usage clientAuth',
    ]);
    expect(await problemsOf(folderWith(await issued({ usages: ['clientAuth', 'serverAuth'] }), ca))).toEqual(
      [],
    );
  });
});

describe('TLS files that change', () => {
  it('are reloaded within a second, whether replaced or written in place', async () => {
    const folder = folderWith(service, ca);
    const { files, clock, lines } = await open(folder);
    for (const [fresh, change] of [
      [next, 'replace'],
      [service, 'write'],
    ] as const) {
      const changed = new Promise((resolve) => files.onChange(resolve));
      folder[change]('cert', fresh.certificatePem);
      folder[change]('key', fresh.keyPem);
      await clock.advance(1000);
      await changed;
      expect(files.current.certificatePem).toBe(fresh.certificatePem);
    }
    expect(lines.filter((line) => line === 'info: the TLS files have changed and are in use')).toHaveLength(
      2,
    );
  });

  it('are reloaded without a warning once the certificate and key match', async () => {
    const folder = folderWith(service, ca);
    const { files, lines } = await open(folder);
    folder.write('cert', next.certificatePem);
    await files.refresh();
    expect(files.current.certificatePem).toBe(service.certificatePem);
    folder.write('key', next.keyPem);
    await files.refresh();
    expect(files.current.certificatePem).toBe(next.certificatePem);
    expect(lines.filter((line) => line.startsWith('warn'))).toEqual([]);
  });

  it('cause one warning while unusable, and are reloaded once fixed', async () => {
    const folder = folderWith(service, ca);
    const { files, lines } = await open(folder);
    folder.write('cert', next.certificatePem.slice(0, 300));
    for (let attempt = 0; attempt < 5; attempt++) await files.refresh();
    expect(lines).toEqual([
      expect.stringMatching(/^warn: the TLS files have changed and cannot be used; .*truncated/),
    ]);
    folder.put(next, [ca]);
    await files.refresh();
    expect(files.current.certificatePem).toBe(next.certificatePem);
  });

  it('stay in use after deletion, with one warning', async () => {
    const folder = folderWith(service, ca);
    const { files, lines } = await open(folder);
    rmSync(folder.paths.key);
    for (let attempt = 0; attempt < 5; attempt++) await files.refresh();
    expect(files.current.keyPem).toBe(service.keyPem);
    expect(lines).toEqual([expect.stringMatching(/^warn: .*tls\.key: .*cannot be read: ENOENT/)]);
    expect(files.problem).toContain('ENOENT');
    folder.write('key', service.keyPem);
    for (let attempt = 0; attempt < 5; attempt++) await files.refresh();
    expect(files.problem).toBeUndefined();
    expect(lines.slice(1)).toEqual([expect.stringMatching(/^info: .* match the loaded ones again/)]);
    rmSync(folder.paths.key);
    for (let attempt = 0; attempt < 5; attempt++) await files.refresh();
    expect(lines).toHaveLength(3);
  });

  it('are reloaded when the new certificate becomes valid', async () => {
    const folder = folderWith(service, ca);
    const { files, clock } = await open(folder);
    const early = await issued({ notBefore: new Date(Date.now() + dayMs) });
    folder.put(early, [ca]);
    await files.refresh();
    expect(files.current.certificatePem).toBe(service.certificatePem);
    clock.jumpWall(2 * dayMs);
    await files.refresh();
    expect(files.current.certificatePem).toBe(early.certificatePem);
  });

  it('do not notify unsubscribed listeners, and are not polled after close()', async () => {
    const folder = folderWith(service, ca);
    const { files, clock } = await open(folder);
    let notifications = 0;
    const unsubscribe = files.onChange(() => notifications++);
    unsubscribe();
    folder.put(next, [ca]);
    await files.refresh();
    expect(notifications).toBe(0);
    files.close();
    expect(clock.pendingTimers).toBe(0);
  });
});

describe('certificate expiry', () => {
  it('logs a warning beforehand and an error afterwards', async () => {
    const { lines, clock, files } = await open(folderWith(service, ca));
    const poll = async () => {
      await clock.advance(1000);
      await files.refresh();
      await clock.advance(0);
    };
    await poll();
    expect(lines).toEqual([]);
    clock.jumpWall(29 * dayMs);
    await poll();
    await poll();
    expect(lines).toEqual(['warn: the TLS certificate expires soon']);
    clock.jumpWall(2 * dayMs);
    await poll();
    await poll();
    expect(lines.slice(1)).toEqual([
      'error: the TLS certificate has expired: peers refuse it until it is replaced',
    ]);
  });

  it('sets expiryMessage until renewal, and notifies listeners once per change', async () => {
    const folder = folderWith(await issued({ notAfter: new Date(Date.now() + dayMs) }), ca);
    const { files, clock } = await open(folder);
    const notifications: (string | undefined)[] = [];
    files.onExpiryChange(() => notifications.push(files.expiryMessage));
    const poll = async () => {
      await clock.advance(1000);
      await files.refresh();
      await clock.advance(0);
    };
    await poll();
    expect(files.expiryMessage).toBeUndefined();
    clock.jumpWall(2 * dayMs);
    await poll();
    await poll();
    expect(files.expiryMessage).toMatch(
      /^the TLS certificate \S+cert\.pem expired at \d{4}-.*: peers refuse it/,
    );
    folder.put(service, [ca]);
    await poll();
    await poll();
    expect(notifications).toEqual([expect.stringContaining('expired at'), undefined]);
  });
});

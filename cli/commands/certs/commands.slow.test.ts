import { spawnSync } from 'node:child_process';
import { createHash, X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

const names = ['discovery', 'provisioner', 'operator', 'viewer'] as const;

async function createCertificates(...options: string[]): Promise<string> {
  const folder = join(testFolder(), 'certs');
  expect(await slipway(['certs', 'dev', folder, ...options])).toMatchObject({ code: 0, err: '' });
  return folder;
}

function certificate(folder: string, name: string): X509Certificate {
  return new X509Certificate(readFileSync(join(folder, `${name}.pem`)));
}

/** Returns the contents of every file in the folder, by name. */
function contents(folder: string): Record<string, string> {
  return Object.fromEntries(
    readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]),
  );
}

describe('slipway certs dev', () => {
  test('creates a CA and certificates that OpenSSL verifies, with owner-only keys', async () => {
    const folder = await createCertificates();
    expect(readdirSync(folder).sort()).toEqual(
      ['ca', ...names].flatMap((name) => [`${name}.pem`, `${name}-key.pem`]).sort(),
    );
    for (const name of names) {
      const purpose = name === 'discovery' || name === 'provisioner' ? 'sslserver' : 'sslclient';
      const verified = spawnSync(
        'openssl',
        ['verify', '-x509_strict', '-purpose', purpose, '-CAfile', 'ca.pem', `${name}.pem`],
        { cwd: folder, encoding: 'utf8' },
      );
      expect(verified.stdout + verified.stderr).toBe(`${name}.pem: OK\n`);
    }
    for (const name of ['ca', ...names]) {
      expect(statSync(join(folder, `${name}-key.pem`)).mode & 0o777).toBe(0o600);
      expect(statSync(join(folder, `${name}.pem`)).mode & 0o777).toBe(0o644);
    }
  });

  test('adds named operator certificates to a site, but never in place of another file', async () => {
    const folder = await createCertificates();
    const before = contents(folder);
    for (const name of ['ca', 'viewer', 'Viewer', 'operator-key', '../outside', ''])
      expect((await slipway(['certs', 'dev', folder, '--force', '--operator', name])).code, name).toBe(2);
    expect((await slipway(['certs', 'dev', folder, '--operator', 'dashboard'])).code).toBe(0);
    expect(contents(folder)).toMatchObject(before);
    const added = certificate(folder, 'dashboard');
    expect([added.subject, added.subjectAltName]).toEqual(['CN=dashboard', 'URI:slipway:role:operator']);
    expect(added.verify(certificate(folder, 'ca').publicKey)).toBe(true);
  });

  test('gives an additional certificate the role of its flag, and keeps none with another role', async () => {
    const folder = await createCertificates('--admin', 'admin', '--operator', 'ui', '--viewer', 'cmdb');
    const holders = { admin: 'admin', operator: 'ui', viewer: 'cmdb' };
    const before = contents(folder);
    for (const [held, name] of Object.entries(holders)) {
      expect(certificate(folder, name).subjectAltName?.split(', ').at(-1)).toBe(`URI:slipway:role:${held}`);
      for (const asked of Object.keys(holders)) {
        const { code } = await slipway(['certs', 'dev', folder, `--${asked}`, name]);
        expect(code, `${name} as ${asked}`).toBe(asked === held ? 0 : 1);
      }
    }
    expect((await slipway(['certs', 'dev', folder, '--admin', 'new', '--viewer', 'new'])).code).toBe(2);
    expect(contents(folder)).toEqual(before);
  });

  test('puts the right role, hosts and key usages in each certificate', async () => {
    const folder = await createCertificates(
      '--host',
      'GW.example.net',
      '--host',
      '10.1.2.3',
      '--host',
      'fd00::7',
      '--host',
      '::ffff:10.9.9.9',
    );
    const discovery = certificate(folder, 'discovery');
    for (const host of ['localhost', 'discovery', 'gw.example.net'])
      expect(discovery.checkHost(host)).toBe(host);
    for (const ip of ['127.0.0.1', '::1', '10.1.2.3', 'fd00::7', '10.9.9.9'])
      expect(discovery.checkIP(ip)).toBe(ip);
    expect(discovery.checkHost('provisioner')).toBeUndefined();
    expect(certificate(folder, 'provisioner').checkHost('provisioner')).toBe('provisioner');
    for (const name of names) {
      expect(certificate(folder, name).subjectAltName).toContain(`URI:slipway:role:${name}`);
    }
    const [server, client] = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];
    expect(discovery.keyUsage).toEqual([server, client]);
    expect(certificate(folder, 'operator').keyUsage).toEqual([client]);
    expect(certificate(folder, 'operator').subjectAltName).toBe('URI:slipway:role:operator');
  });

  test('limits validity to --days and to the expiry of the CA', async () => {
    const now = new Date('2026-12-01T00:00:00Z');
    const folder = join(testFolder(), 'certs');
    await slipway(['certs', 'dev', folder, '--days', '30'], { now });
    const end = (name: string) => new Date(certificate(folder, name).validTo).toISOString().slice(0, 10);
    expect(end('viewer')).toBe('2026-12-31');
    const inNineYears = new Date('2035-12-01T00:00:00Z');
    await slipway(['certs', 'dev', folder, '--days', '3650', '--force'], { now: inNineYears });
    expect(end('viewer')).toBe(end('ca'));
  });

  test('prints the SHA-256 of the DER-encoded CA certificate', async () => {
    const folder = join(testFolder(), 'certs');
    const { out } = await slipway(['certs', 'dev', folder]);
    expect(out).toContain(createHash('sha256').update(certificate(folder, 'ca').raw).digest('hex'));
    expect(out).toContain(`${folder}/discovery-key.pem`);
  });

  test('keeps existing certificates and creates only the missing ones', async () => {
    const folder = await createCertificates();
    const before = contents(folder);
    rmSync(join(folder, 'viewer.pem'));
    rmSync(join(folder, 'viewer-key.pem'));
    const { code, out } = await slipway(['certs', 'dev', folder]);
    expect(code).toBe(0);
    expect(out).toMatch(/kept +discovery\.pem/);
    expect(out).toMatch(/new +viewer\.pem/);
    const { 'viewer.pem': viewer, ...after } = contents(folder);
    expect(before).toMatchObject({ ...after, 'viewer-key.pem': expect.anything() });
    expect(viewer).not.toBe(before['viewer.pem']);
    expect(certificate(folder, 'viewer').verify(certificate(folder, 'ca').publicKey)).toBe(true);
  });

  test('renews all certificates with --force and keeps the CA', async () => {
    const folder = await createCertificates();
    const before = contents(folder);
    const { out } = await slipway(['certs', 'dev', folder, '--force']);
    expect(out).toMatch(/renewed +provisioner\.pem/);
    const after = contents(folder);
    expect(after['ca.pem']).toBe(before['ca.pem']);
    expect(after['ca-key.pem']).toBe(before['ca-key.pem']);
    expect(after['discovery.pem']).not.toBe(before['discovery.pem']);
    expect(after['discovery-key.pem']).not.toBe(before['discovery-key.pem']);
  });

  test('keeps the host names when it renews, without repeating any', async () => {
    const folder = await createCertificates(
      '--host',
      'gw.example.net',
      '--host',
      'fd00::1',
      '--host',
      '10.0.0.1',
    );
    const namesIn = () => certificate(folder, 'discovery').subjectAltName?.split(', ').toSorted() ?? [];
    const before = namesIn();
    await slipway(['certs', 'dev', folder, '--force', '--host', 'fd00::1', '--host', 'new.example.net']);
    expect(namesIn()).toEqual([...before, 'DNS:new.example.net'].toSorted());
  });
});

describe('slipway certs dev fails without changing files', () => {
  async function expectFailure(folder: string, ...options: string[]): Promise<string> {
    const before = contents(folder);
    const { code, out, err } = await slipway(['certs', 'dev', folder, ...options]);
    expect({ code, out }).toEqual({ code: 1, out: '' });
    expect(contents(folder)).toEqual(before);
    return err;
  }

  test('if an existing certificate does not cover a host', async () => {
    const err = await expectFailure(await createCertificates(), '--host', 'gw.example.net');
    expect(err).toMatch(/discovery\.pem does not cover gw\.example\.net: use --force/);
    expect(err).toMatch(/provisioner\.pem does not cover/);
    expect(err).not.toContain('viewer');
  });

  test('if a certificate is from another CA, unless --force is set', async () => {
    const folder = await createCertificates();
    rmSync(join(folder, 'ca.pem'));
    rmSync(join(folder, 'ca-key.pem'));
    expect(await expectFailure(folder)).toMatch(/discovery\.pem was not issued by the CA/);
    expect(await slipway(['certs', 'dev', folder, '--force'])).toMatchObject({ code: 0 });
    expect(certificate(folder, 'discovery').checkIssued(certificate(folder, 'ca'))).toBe(true);
  });

  test('if a certificate has expired', async () => {
    const folder = join(testFolder(), 'certs');
    await slipway(['certs', 'dev', folder, '--days', '1'], { now: new Date('2026-01-01T00:00:00Z') });
    expect(await expectFailure(folder)).toMatch(/viewer\.pem expired on .*--force/);
  });

  test('if a key is missing or does not match its certificate', async () => {
    const folder = await createCertificates();
    rmSync(join(folder, 'operator-key.pem'));
    writeFileSync(join(folder, 'viewer.pem'), readFileSync(join(folder, 'discovery.pem')));
    const err = await expectFailure(folder);
    expect(err).toMatch(/operator\.pem exists without .*operator-key\.pem/);
    expect(err).toMatch(/viewer\.pem and .*viewer-key\.pem are not a matching certificate and key/);
  });

  test('if the CA key is missing and a certificate must be issued', async () => {
    const folder = await createCertificates();
    rmSync(join(folder, 'ca-key.pem'));
    expect(await slipway(['certs', 'dev', folder])).toMatchObject({ code: 0 });
    expect(await expectFailure(folder, '--force')).toMatch(/ca-key\.pem is missing/);
  });

  test('if the CA certificate is invalid', async () => {
    const folder = await createCertificates();
    writeFileSync(join(folder, 'ca.pem'), 'junk');
    expect(await expectFailure(folder, '--force')).toMatch(
      /ca\.pem and .*ca-key\.pem are not a matching CA certificate/,
    );
  });

  test('with exit code 2 if an option is invalid', async () => {
    const folder = join(testFolder(), 'certs');
    for (const wrong of [
      ['--days', '0'],
      ['--days', '1w'],
      ['--host', 'no host'],
      ['--host', '1.2.3'],
      ['--host', 'fe80::1%eth0'],
      ['--hots', 'x'],
    ]) {
      const { code, err } = await slipway(['certs', 'dev', folder, ...wrong]);
      expect({ wrong, code }).toEqual({ wrong, code: 2 });
      expect(err).toContain(wrong[0]);
    }
    expect(await slipway(['certs', 'dev'])).toMatchObject({ code: 2 });
    expect(() => statSync(folder)).toThrow('ENOENT');
  });
});

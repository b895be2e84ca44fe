// Tests which CAs the agent trusts when it downloads an upgrade.

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { httpGet } from '../../services/agent/managed/http-get.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { makeAuthority, makeCertificate } from '../support/certificates.ts';
import { listenAnywhere } from '../support/e2e/listen.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const damaged = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';

/** Starts an HTTPS server with a private CA. */
async function startMirror(): Promise<{ url: URL; caPem: string }> {
  const issuer = await makeAuthority();
  const { certificatePem: cert, keyPem: key } = await makeCertificate({ issuer, ips: ['127.0.0.1'] });
  const server = createServer({ cert, key }, (_request, response) => response.end());
  const port = await listenAnywhere(server, '127.0.0.1');
  return { url: new URL(`https://127.0.0.1:${port}/`), caPem: issuer.certificatePem };
}

async function statusOf(url: URL, env: Readonly<Record<string, string>>): Promise<number | undefined> {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const options = { proxy: undefined, clock: systemClock, signal: new AbortController().signal };
  return (await httpGet(url, 0, options)).resume().statusCode;
}

test('rejects an unknown CA, and trusts it once it is in SSL_CERT_FILE, even after a damaged one', async () => {
  const { url, caPem } = await startMirror();
  const env = { SSL_CERT_FILE: join(temporaryDirectory(), 'bundle.pem') };
  await expect(statusOf(url, env)).rejects.toMatchObject({ code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' });
  writeFileSync(env.SSL_CERT_FILE, damaged + caPem);
  expect(await statusOf(url, env)).toBe(200);
});

test('finds a CA in SSL_CERT_DIR among entries that it cannot use', async () => {
  const { url, caPem } = await startMirror();
  const directory = temporaryDirectory();
  const at = (name: string) => join(directory, name);
  writeFileSync(at('damaged'), damaged);
  writeFileSync(at('huge'), '');
  truncateSync(at('huge'), 2 ** 33);
  execFileSync('mkfifo', [at('fifo')]);
  mkdirSync(at('folder'));
  symlinkSync('missing', at('dangling'));
  symlinkSync('loop', at('loop'));
  symlinkSync('/dev/zero', at('device'));
  writeFileSync(at('folder/ca.pem'), caPem);
  symlinkSync('folder/ca.pem', at('site.0'));
  const env = { SSL_CERT_FILE: at('fifo'), SSL_CERT_DIR: `${at('missing')}::${at('fifo')}:${directory}` };
  expect(await statusOf(url, env)).toBe(200);
});

test('accepts a TRUSTED CERTIFICATE block in a bundle, but not in a directory', async () => {
  const { url, caPem } = await startMirror();
  const directory = temporaryDirectory();
  const file = join(directory, 'ca-bundle.trust.crt');
  writeFileSync(file, caPem.replaceAll('CERTIFICATE', 'TRUSTED CERTIFICATE'));
  await expect(statusOf(url, { SSL_CERT_DIR: directory })).rejects.toMatchObject({
    code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  });
  expect(await statusOf(url, { SSL_CERT_FILE: file })).toBe(200);
});

test.skipIf(spawnSync('unshare', ['-rm', 'true']).status !== 0).each([
  ['Debian', 'ssl/certs/ca-certificates.crt'],
  ['RHEL 9', 'pki/tls/certs/ca-bundle.crt'],
  ['Fedora 44', 'pki/ca-trust/extracted/pem/tls-ca-bundle.pem'],
  ['openSUSE', 'ssl/ca-bundle.pem'],
  ['a system with only a directory', 'pki/tls/certs/0a1b2c3d.0'],
])('trusts the CAs of %s (needs mount namespaces)', async (_system, path) => {
  const { url, caPem } = await startMirror();
  const etc = temporaryDirectory();
  mkdirSync(dirname(join(etc, path)), { recursive: true });
  writeFileSync(join(etc, path), caPem);
  const program = `import { httpGet } from './dist/services/agent/managed/http-get.js';
    console.log((await httpGet(new URL('${url}'), 0, {})).resume().statusCode);`;
  const withEtc = ['-rm', 'sh', '-c', 'mount --bind "$0" /etc && exec "$@"', etc];
  const node = [process.execPath, '--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)('unshare', [...withEtc, ...node], {
    cwd: projectRoot(),
    env: { PATH: process.env.PATH },
  });
  expect(stdout).toBe('200\n');
});

import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Identity } from '../../../shared/model/identity.js';
import { issueCertificate } from '../../../shared/trust/issue-certificate.js';
import { LinuxAgentBench } from '../../../test/support/harnesses/linux-agent-harness.js';

const dayMs = 86_400_000;
const start = Date.UTC(2030, 0, 1);

function token(identity: string, expiresAt: number): string {
  const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  return `${encode({ alg: 'EdDSA' })}.${encode({ identity, exp: expiresAt / 1000 })}.c2ln`;
}

async function certificate(commonName: string, expiresAt: number): Promise<string> {
  const dates = { notBefore: new Date(0), notAfter: new Date(expiresAt) };
  return (await issueCertificate({ commonName, ...dates })).certificatePem;
}

const credentials = [
  { path: 'server.jwt', make: token },
  { path: 'ssl/certificate.pem', make: certificate },
];

async function configuredWith(path: string, content: string): Promise<LinuxAgentBench> {
  const bench = new LinuxAgentBench();
  bench.now = () => start;
  const files = [bench.file('', content, { path })];
  expect(await bench.provision({ configurationJson: '{"a":"1"}', files })).toBe(true);
  return bench;
}

test.each(credentials)('returns to provisioning mode when $path has expired', async ({ path, make }) => {
  const bench = await configuredWith(path, await make('web-1.example.net', start + dayMs));
  expect(await bench.boot()).toBe(false);
  bench.now = () => start + 2 * dayMs;
  expect(await bench.boot()).toBe(true);
  expect(bench.logged).toEqual([expect.stringContaining(`${path} expired at 2030-01-02`)]);
});

test.each(credentials)(
  'does not check the expiry of $path if the clock is not set',
  async ({ path, make }) => {
    const bench = await configuredWith(path, await make('web-1.example.net', dayMs));
    bench.now = () => Date.UTC(2001, 0, 1);
    expect(await bench.boot()).toBe(false);
  },
);

test.each(credentials)(
  'returns to provisioning mode if $path was copied from another node',
  async ({ path, make }) => {
    const bench = await configuredWith(path, await make('web-1.example.net', start + dayMs));
    writeFileSync(join(bench.configDir, path), await make('web-1.example.net', start + 2 * dayMs));
    expect(await bench.boot()).toBe(false);
    writeFileSync(join(bench.configDir, path), await make('web-2.example.net', start + dayMs));
    expect(await bench.boot()).toBe(true);
    expect(bench.logged).toEqual([expect.stringMatching(/issued for .*web-2/)]);
  },
);

test('accepts a certificate for another name if the helper delivered it', async () => {
  const bench = await configuredWith(
    'ssl/certificate.pem',
    await certificate('www.example.org', start + dayMs),
  );
  expect(await bench.boot()).toBe(false);
});

test('accepts a delivered file that only has the name of a certificate', async () => {
  expect(await (await configuredWith('app/certificate.pem', 'not PEM')).boot()).toBe(false);
});

test('a cloned disk returns to provisioning mode and discards the keys of the original', async () => {
  const bench = new LinuxAgentBench();
  await bench.boot();
  await bench.agent.generateEd25519Key(bench.newCall(), Buffer.alloc(32));
  await bench.provision({ files: [bench.file('a')] });
  bench.identity = 'web-2.example.net' as Identity;
  expect(await bench.boot()).toBe(true);
  expect(bench.logged).toEqual([expect.stringContaining('belongs to web-1.example.net')]);
  expect(await bench.provision({ files: [bench.file('a')] })).toBe(true);
  expect(readdirSync(bench.configDir)).toEqual([]);
});

test.each([
  ['is deleted', (path: string) => rmSync(path)],
  [
    'enables provisioning',
    (path: string) => writeFileSync(path, 'plugin.choria.server.provision = true\r\n'),
  ],
])('returns to provisioning mode if server.conf %s', async (_name, change) => {
  const bench = await configuredWith('other', '');
  change(join(bench.configDir, 'server.conf'));
  expect(await bench.boot()).toBe(true);
});

import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Identity } from '../../../shared/model/identity.ts';
import { issueCertificate } from '../../../shared/trust/issue-certificate.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';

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

async function configuredWith(path: string, content: string): Promise<LinuxAgentHarness> {
  const harness = new LinuxAgentHarness();
  harness.now = () => start;
  const files = [harness.file('', content, { path })];
  expect(await harness.provision({ configurationJson: '{"a":"1"}', files })).toBe(true);
  return harness;
}

test.each(credentials)('returns to provisioning mode when $path has expired', async ({ path, make }) => {
  const harness = await configuredWith(path, await make('web-1.example.net', start + dayMs));
  expect(await harness.boot()).toBe(false);
  harness.now = () => start + 2 * dayMs;
  expect(await harness.boot()).toBe(true);
  expect(harness.logged).toEqual([expect.stringContaining(`${path} expired at 2030-01-02`)]);
});

test.each(credentials)(
  'does not check the expiry of $path if the clock is not set',
  async ({ path, make }) => {
    const harness = await configuredWith(path, await make('web-1.example.net', dayMs));
    harness.now = () => Date.UTC(2001, 0, 1);
    expect(await harness.boot()).toBe(false);
  },
);

test.each(credentials)(
  'returns to provisioning mode if $path was copied from another node',
  async ({ path, make }) => {
    const harness = await configuredWith(path, await make('web-1.example.net', start + dayMs));
    writeFileSync(join(harness.configDir, path), await make('web-1.example.net', start + 2 * dayMs));
    expect(await harness.boot()).toBe(false);
    writeFileSync(join(harness.configDir, path), await make('web-2.example.net', start + dayMs));
    expect(await harness.boot()).toBe(true);
    expect(harness.logged).toEqual([expect.stringMatching(/issued for .*web-2/)]);
  },
);

test('accepts a certificate for another name if the helper delivered it', async () => {
  const harness = await configuredWith(
    'ssl/certificate.pem',
    await certificate('www.example.org', start + dayMs),
  );
  expect(await harness.boot()).toBe(false);
});

test('accepts a delivered file that only has the name of a certificate', async () => {
  expect(await (await configuredWith('app/certificate.pem', 'not PEM')).boot()).toBe(false);
});

test('a cloned disk returns to provisioning mode and discards the keys of the original', async () => {
  const harness = new LinuxAgentHarness();
  await harness.boot();
  await harness.agent.generateEd25519Key(harness.newCall(), Buffer.alloc(32));
  await harness.provision({ files: [harness.file('a')] });
  harness.identity = 'web-2.example.net' as Identity;
  expect(await harness.boot()).toBe(true);
  expect(harness.logged).toEqual([
    expect.stringContaining('belongs to web-1.example.net'),
    expect.stringContaining('removed the credentials'),
  ]);
  expect(await harness.provision({ files: [harness.file('a')] })).toBe(true);
  expect(readdirSync(harness.configDir)).toEqual([]);
});

test.each([
  ['is deleted', (path: string) => rmSync(path)],
  [
    'enables provisioning',
    (path: string) => writeFileSync(path, 'plugin.choria.server.provision = true\r\n'),
  ],
])('returns to provisioning mode if server.conf %s', async (_name, change) => {
  const harness = await configuredWith('other', '');
  change(join(harness.configDir, 'server.conf'));
  expect(await harness.boot()).toBe(true);
});

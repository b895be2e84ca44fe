import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { freePorts } from '../../demo/launch/ports.ts';
import type { Service } from '../file-table.ts';
import { type WaitOptions, waitForServices } from './wait-for-services.ts';

const yearMs = 365 * 86_400_000;

async function newSite() {
  const site = testFolder();
  await slipway(['init', site, '--host', '127.0.0.1']);
  const read = (name: string) => readFileSync(join(site, name), 'utf8');
  const ports = await freePorts(['discovery', 'provisioner']);
  for (const [service, port] of Object.entries(ports)) {
    const settings = read(`${service}.yaml`).replace(/^listen: .*/m, `listen: 127.0.0.1:${port}`);
    writeFileSync(join(site, `${service}.yaml`), settings);
  }
  const serve = async (service: Service, holder: Service = service) => {
    const tls = { cert: read(`certs/${holder}.pem`), key: read(`certs/${holder}-key.pem`) };
    const server = createSecureServer(tls, (_request, response) => response.writeHead(404).end());
    onTestFinished(() => void server.close());
    await once(server.listen(ports[service], '127.0.0.1'), 'listening');
  };
  /** Returns the warnings. */
  const wait = async (options: Partial<WaitOptions> = {}, now = new Date()) => {
    const warnings: string[] = [];
    const terminal = { env: {}, err: (text: string) => void warnings.push(text), now: () => now };
    await waitForServices(site, terminal, { hasFailed: async () => false, ...options });
    return warnings;
  };
  return { site, read, serve, wait };
}

test('returns once both services answer', async () => {
  const { serve, wait } = await newSite();
  const started: Service[] = [];
  const startLate = async (service: Service) => {
    started.push(service);
    await serve(service);
    return false;
  };
  expect(await wait({ hasFailed: startLate })).toEqual([]);
  expect(started).toEqual(['discovery', 'provisioner']);
});

test('names a failed unit and its log without waiting', async () => {
  const { wait } = await newSite();
  await expect(wait({ hasFailed: async () => true })).rejects.toThrow(
    /slipway-discovery has failed.*journalctl -u slipway-discovery/,
  );
});

test('times out if only another program answers on the port', async () => {
  const { serve, wait } = await newSite();
  await serve('discovery');
  await serve('provisioner', 'discovery');
  await expect(wait({ timeoutMs: 300 })).rejects.toThrow(/slipway-provisioner did not answer at 127.0.0.1:/);
});

test('reports expired certificates instead of waiting', async () => {
  const { wait } = await newSite();
  expect(await wait({}, new Date(Date.now() + 7 * yearMs))).toEqual([
    expect.stringMatching(/slipway-discovery cannot start.*certs renew/),
    expect.stringMatching(/slipway-provisioner cannot start.*certs renew/),
    expect.stringContaining('operator.pem has expired'),
  ]);
});

test("reports that the operator's certificate is revoked", async () => {
  const { site, read, serve, wait } = await newSite();
  await serve('discovery');
  await serve('provisioner');
  const key = keySha256(new X509Certificate(read('certs/operator.pem')));
  appendFileSync(join(site, 'revoked-tokens.txt'), `sha256:${key}\n`);
  expect(await wait()).toEqual([expect.stringContaining('operator.pem is revoked')]);
});

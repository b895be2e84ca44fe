// Tests how a node fetches the CA statements from discovery.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CaRecovery, type CaRecoveryOptions } from '../../shared/agent/site-ca/recovery.ts';
import { SiteCa } from '../../shared/agent/site-ca/site-ca.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { ConfigError } from '../../shared/config-error.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { parseHostPort } from '../../shared/net/addresses.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { formatStatements } from '../../shared/trust/ca-statement.ts';
import { newCa, statement } from '../support/ca-statements.ts';
import { makeCertificate } from '../support/certificates.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { TlsFolder } from '../support/tls-folder.ts';
import { startDiscovery } from './discovery-support.ts';

const [a, b] = await Promise.all([newCa('site'), newCa('site')]);
const rejected = new RpcError(status.UNAVAILABLE, 'TLS: self-signed certificate in certificate chain');
const rotation = formatStatements([statement(1, a, a, b), statement(2, b, b)]);

/** Starts a discovery service that has switched from CA a to CA b. Its clock stands still. */
async function start({ trusted = [b], text = rotation, settings = {} } = {}) {
  const folder = new TlsFolder();
  onTestFinished(() => folder.remove());
  folder.put(await makeCertificate({ issuer: b, uris: ['slipway:role:discovery'] }), trusted);
  const file = join(temporaryDirectory(), 'ca-statements.json');
  writeFileSync(file, text);
  const all = { tls: { mode: 'required', ...folder.paths }, ca_statements: file, ...settings };
  const clock = { ...systemClock, monotonic: () => 0 };
  return (await startDiscovery(all, silentLogger(), { clock })).addresses;
}

/** Returns a node that has only the pin of CA a. */
function newNode(addresses: string[], proxy?: CaRecoveryOptions['proxy']) {
  const ca = new SiteCa({ claims: a.pin, pin: a.pin, caPem: undefined }, undefined, silentLogger());
  const [clock, log] = [new FakeClock(), { debug: vi.fn(), warn: vi.fn() }];
  const recovery = new CaRecovery({ ca, addresses: () => addresses, proxy, clock, random: () => 0.5, log });
  const fail = (error = rejected) => recovery.reportFailed(error).then(() => ca.trust.caStatement);
  return { ca, recovery, fail, clock, log };
}

test('asks every address, and does not warn about one that lacks the service', async () => {
  const { consumers, nodes } = await start({ text: `\uFEFF${rotation.replaceAll('\n', '\r\n').trim()}` });
  const { fail, log } = newNode([consumers, nodes]);
  expect(await fail()).toBe(2);
  expect(log.debug).toHaveBeenCalledOnce();
  expect(log.warn).not.toHaveBeenCalled();
});

test('fetches only after a certificate error, once at a time, and with backoff', async () => {
  const { fail, clock, log } = newNode([(await start()).consumers]);
  await fail(new RpcError(status.UNAVAILABLE, 'connect ECONNREFUSED'));
  expect(log.debug).not.toHaveBeenCalled();
  for (const attempts of [1, 2, 2, 3]) {
    await Promise.all([fail(), fail()]);
    expect(log.debug).toHaveBeenCalledTimes(attempts);
    await clock.advance(1_000);
  }
});

test('fetches when a caller has no valid certificate', async () => {
  const { ca, recovery } = newNode([(await start()).nodes]);
  recovery.observe({ rolesOf: () => new Set() }).rolesOf({});
  await expect.poll(() => ca.pem).toBe(b.pem);
});

test('fetches through the proxy', async () => {
  const { nodes } = await start();
  const targets: unknown[] = [];
  const proxy = createServer().on('connect', ({ url }, socket) => {
    targets.push(url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(parseHostPort(nodes)), socket, () => {});
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  expect(await newNode([nodes], { address, credentials: undefined }).fail()).toBe(2);
  expect(targets).toEqual([nodes]);
});

test.each([
  ['withholds the drop of a CA that is still in tls.ca', { trusted: [a, b] }, 1],
  ['serves no statements without the setting', { settings: { ca_statements: undefined } }, 0],
  ["cannot move a node by listing the node's CA", { text: formatStatements([statement(1, b, a, b)]) }, 0],
])('discovery %s', async (_name, options, accepted) => {
  const { fail, log } = newNode([(await start(options)).nodes]);
  expect(await fail()).toBe(accepted);
  expect(log.debug).not.toHaveBeenCalled();
});

test.each([
  ['each source', { max_reports_per_source: 2 }, 2],
  ['all callers', {}, 32],
])('discovery limits the rate of %s', async (_name, settings, limit) => {
  const { nodes } = await start({ settings });
  const results = await Promise.all(Array.from({ length: limit + 1 }, () => newNode([nodes]).fail()));
  expect(new Set(results)).toEqual(new Set([0, 2]));
});

test('discovery does not start with a file that holds anything else', async () => {
  await expect(start({ text: a.keyPem })).rejects.toThrow(ConfigError);
});

// Tests that readiness and health checks fail from the expiry of a service's certificate until its renewal.

import {
  type ChannelCredentials,
  credentials,
  makeGenericClientConstructor,
  type ServiceDefinition,
} from '@grpc/grpc-js';
import { service as healthService } from 'grpc-health-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { freePort } from '../support/free-ports.ts';
import { TlsFolder } from '../support/tls-folder.ts';
import { startDiscovery } from './discovery-support.ts';
import { metric, Site } from './provisioner-support.ts';
import { ofService, TestSite } from './tls-support.ts';

const hourMs = 3_600_000;
const pollOptions = { timeout: 60_000, interval: 50 };

/** Returns the system clock with an adjustable wall-clock offset. */
function shiftedClock() {
  let ahead = 0;
  const clock: Clock = { ...systemClock, now: () => systemClock.now() + ahead };
  const shift = (ms: number) => {
    ahead += ms;
  };
  return { clock, shift };
}

async function filesOf(site: TestSite, service: string, firstLifetimeMs = hourMs) {
  const folder = new TlsFolder();
  onTestFinished(() => folder.remove());
  const renew = async (lifetimeMs: number) => {
    const notAfter = new Date(Date.now() + lifetimeMs);
    folder.put(
      await site.issue({ ...ofService(service), notBefore: new Date(Date.now() - 60_000), notAfter }),
      [site.ca],
    );
  };
  await renew(firstLifetimeMs);
  return { renew, tls: { mode: 'required', ...folder.paths } };
}

interface Health {
  check(request: { service: string }, answer: (error: Error | null, reply: { status: string }) => void): void;
}

function healthOf(address: string, channel: ChannelCredentials): Promise<string> {
  const HealthClient = makeGenericClientConstructor(healthService as ServiceDefinition, 'Health');
  const client = new HealthClient(address, channel, {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.ssl_target_name_override': 'localhost',
  });
  return new Promise<string>((resolve, reject) => {
    (client as unknown as Health).check({ service: '' }, (error, reply) =>
      error === null ? resolve(reply.status) : reject(error),
    );
  }).finally(() => client.close());
}

function anonymous(site: TestSite): ChannelCredentials {
  return credentials.createSsl(Buffer.from(site.ca.certificatePem), null, null, {
    checkServerIdentity: () => undefined,
  });
}

async function readiness(monitor: string | undefined): Promise<string> {
  const response = await fetch(`http://${monitor}/readyz`);
  return `${response.status} ${await response.text()}`.trim();
}

const expired = expect.stringMatching(/^503 .*cert\.pem.*expired/);

test('discovery is not ready while its certificate has expired', async () => {
  const site = await TestSite.create();
  const { tls, renew } = await filesOf(site, 'discovery');
  const { clock, shift } = shiftedClock();
  const app = await startDiscovery({ tls, monitor_port: await freePort() }, silentLogger(), { clock });
  const { consumers, nodes, monitor } = app.addresses;
  const health = () => Promise.all([consumers, nodes].map((address) => healthOf(address, anonymous(site))));
  const secondsLeft = async () => {
    const text = await (await fetch(`http://${monitor}/metrics`)).text();
    const line = text.split('\n').find((each) => each.startsWith('slipway_discovery_credential_expiry'));
    expect(line).toContain('name="tls"');
    return Number(line?.split(' ')[1]);
  };
  expect(await readiness(monitor)).toBe('200 ok');
  expect(await secondsLeft()).toBeGreaterThan(3_000);
  shift(2 * hourMs);
  expect(await readiness(monitor)).toEqual(expired);
  expect(await secondsLeft()).toBeLessThan(-3_000);
  await vi.waitFor(async () => expect(await health()).toEqual(['NOT_SERVING', 'NOT_SERVING']), pollOptions);
  await renew(10 * hourMs);
  await vi.waitFor(async () => expect(await health()).toEqual(['SERVING', 'SERVING']), pollOptions);
  expect(await readiness(monitor)).toBe('200 ok');
});

test('the certificate expiry metric is infinite in insecure mode', async () => {
  const { monitor } = (await startDiscovery({ monitor_port: await freePort() })).addresses;
  const metrics = await (await fetch(`http://${monitor}/metrics`)).text();
  expect(metrics).toMatch(/^slipway_discovery_credential_expiry_seconds\{name="tls",.*\} \+Inf$/m);
});

test('the provisioner is not ready while its certificate has expired', async () => {
  const site = await TestSite.create();
  const discovery = await startDiscovery({ tls: (await filesOf(site, 'discovery', 10 * hourMs)).tls });
  const { tls, renew } = await filesOf(site, 'provisioner');
  const { clock, shift } = shiftedClock();
  const settings = { tls, token: 's3cret', monitor_port: await freePort() };
  const app = await new Site().start([discovery.addresses.consumers], settings, clock);
  const { api = '', monitor } = app.addresses;
  const health = () => healthOf(api, anonymous(site));
  await vi.waitFor(async () => expect(await health()).toBe('SERVING'), pollOptions);
  expect(await readiness(monitor)).toBe('200 ok');
  shift(2 * hourMs);
  expect(await readiness(monitor)).toEqual(expired);
  expect(await metric(app, 'credential_expiry_seconds', 'tls')).toBeLessThan(0);
  await vi.waitFor(async () => expect(await health()).toBe('NOT_SERVING'), pollOptions);
  await renew(10 * hourMs);
  await vi.waitFor(async () => expect(await health()).toBe('SERVING'), pollOptions);
  expect(await readiness(monitor)).toBe('200 ok');
});

test("both services warn of the coming expiry of discovery's certificate, and stay ready", async () => {
  const site = await TestSite.create();
  const { clock, shift } = shiftedClock();
  const own = { tls: (await filesOf(site, 'discovery')).tls, monitor_port: await freePort() };
  const { consumers, monitor } = (await startDiscovery(own, silentLogger(), { clock })).addresses;
  const { tls } = await filesOf(site, 'provisioner', 10 * hourMs);
  const app = await new Site().start(
    [consumers],
    { tls, token: 's3cret', monitor_port: await freePort() },
    clock,
  );
  shift(0.9 * hourMs);
  expect(await readiness(monitor)).toMatch(/^200 ok, but tls.cert .*expires at/);
  await expect
    .poll(() => readiness(app.addresses.monitor), pollOptions)
    .toMatch(/^200 ok, but tls.cert of discovery .* expires at/);
});

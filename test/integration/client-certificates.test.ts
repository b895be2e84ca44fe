// Tests a long-lived client while certificates are renewed, expire, lose their CA or are revoked.

import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect, type EventsOptions } from '../../client/index.ts';
import { provisioningEventService } from '../../services/provisioner/api/events-service.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { GetFleetTotalsResponse } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  PauseResponse,
  ProvisionerServiceService,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { certificateAuthenticator } from '../../shared/grpc/server/certificate-authenticator.ts';
import { startServer } from '../../shared/grpc/server/server.ts';
import { mutualServerCredentials } from '../../shared/grpc/server/server-credentials.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { RevokedKeys } from '../../shared/tls/revoked-keys.ts';
import { defaultRolePatterns } from '../../shared/tls/roles.ts';
import { keySha256 } from '../../shared/trust/ca-pin.ts';
import { dayMs, type TestCertificate, type TestCertificateOptions } from '../support/certificates.ts';
import { FakeEventLog, plain } from '../support/fakes/fake-event-log.ts';
import { answering, startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { TlsFolder } from '../support/tls-folder.ts';
import { hold, ofService, TestSite } from './tls-support.ts';

vi.setConfig({ testTimeout: 90_000 });
const patience = { timeout: 30_000 };

const person = (role: string, fields: TestCertificateOptions = {}): TestCertificateOptions => ({
  name: 'cmdb',
  usages: ['clientAuth'],
  uris: [`slipway:role:${role}`],
  ...fields,
});

/** Starts a provisioner's event service and its Pause RPC with mutual TLS, and writes the files of a client. */
async function setUp(holder = person('operator')) {
  const site = await TestSite.create();
  const service = await hold(await site.issue(ofService('provisioner')), [site.ca]);
  const certificate = await site.issue(holder);
  const folder = new TlsFolder();
  onTestFinished(() => folder.remove());
  folder.put(certificate, [site.ca]);

  const log = new FakeEventLog();
  const revoked = new RevokedKeys();
  const time = { aheadMs: 0 };
  const clock = { ...systemClock, now: () => Date.now() + time.aheadMs };
  const slowPause = Promise.withResolvers<void>();
  const pause = answering(async ({ message }: { message: string }) => {
    if (message === 'slow') await slowPause.promise;
    return PauseResponse.create();
  });
  const serverLog = silentLogger();
  const serverWarning = vi.spyOn(serverLog, 'warn');
  /** Waits until the provisioner has ended a stream because of its certificate. */
  const streamEnded = () =>
    expect
      .poll(() => serverWarning.mock.calls.flat(), patience)
      .toContainEqual(expect.objectContaining({ event: 'client_no_longer_trusted' }));
  const start = async (listen = '127.0.0.1:0') => {
    const events = provisioningEventService({ events: log, clock: systemClock, log: silentLogger() });
    const control = {
      definition: { pause: ProvisionerServiceService.pause },
      implementation: { pause: pause.handler },
      access: { Pause: ['operator'] },
    } as const;
    const server = await startServer({
      listen,
      clock,
      log: serverLog,
      reflection: false,
      services: [events, control],
      credentials: mutualServerCredentials(service.files),
      authenticator: certificateAuthenticator(defaultRolePatterns, clock, revoked),
    });
    onTestFinished(async () => {
      await server.stop(0);
      events.close();
    });
    return server;
  };
  const server = await start();

  const warnings: string[] = [];
  const clientOf = (provisioner: string | string[]) => {
    const { cert: tlsCert, key: tlsKey, ca: tlsCa } = folder.paths;
    const onWarning = (message: string) => void warnings.push(message);
    const client = connect({ provisioner, tlsCert, tlsKey, tlsCa, env: {}, timeoutMs: 30_000, onWarning });
    onTestFinished(() => client.close());
    return client;
  };
  const client = clientOf(server.address);

  const seen: (number | string)[] = [];
  let published = 0;
  /** Publishes an event, and waits until the subscriber has received every event exactly once. */
  const deliver = async () => {
    log.append(plain(1));
    const expected = Array.from({ length: ++published }, (_, index) => index + 1);
    await expect.poll(() => seen, patience).toEqual(expected);
  };
  /** Returns when the stream is open. `ended` resolves to the error that ends the loop. */
  const subscribe = async (options: EventsOptions = {}, subscriber = client) => {
    const consume = async () => {
      for await (const event of subscriber.events({ position: 'earliest', ...options }))
        seen.push(event.type === 'GAP' ? event.reason : event.sequence);
    };
    const ended = consume().catch((error: unknown) => error);
    await deliver();
    return { ended };
  };
  /** Gives the provisioner a certificate from the first site, and makes it trust these sites. */
  const serveAs = async (issuer: TestSite, ...others: TestSite[]) => {
    const authorities = [issuer, ...others].map(({ ca }) => ca);
    service.folder.put(await issuer.issue(ofService('provisioner')), authorities);
    await service.files.refresh();
  };
  const revoke = ({ certificatePem }: TestCertificate) =>
    revoked.published.add(keySha256(new X509Certificate(certificatePem)));
  const controls = { time, start, streamEnded, serveAs, revoke, slowPause, pauses: pause.requests };
  return { site, certificate, folder, server, client, clientOf, warnings, deliver, subscribe, ...controls };
}

/** Runs a command until the test ends. The result always has its output so far. */
function runCommand(argv: readonly string[], address: string, { paths }: TlsFolder) {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const printed = { out: '', err: '' };
  const files = ['--tls-cert', paths.cert, '--tls-key', paths.key, '--tls-ca', paths.ca];
  void slipway([...argv, '--provisioner', address, '--timeout', '30s', ...files], {
    stop: stop.signal,
    onOut: (out) => Object.assign(printed, { out }),
    onErr: (err) => Object.assign(printed, { err }),
  });
  return printed;
}

const shortLived = () =>
  person('operator', {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + dayMs / 24),
  });
const invalid = {
  code: 'UNAUTHENTICATED',
  reason: 'CERTIFICATE_INVALID',
  message: expect.stringContaining('slipway operator add'),
};
const revokedKey = { code: 'UNAUTHENTICATED', reason: 'CERTIFICATE_REVOKED' };

describe('a subscriber with valid files', () => {
  test('continues without a warning when the certificate of its stream expires', async () => {
    const { site, folder, time, subscribe, deliver, warnings, streamEnded } = await setUp(shortLived());
    await subscribe();
    folder.put(await site.issue(person('operator')), [site.ca]);
    time.aheadMs = dayMs / 12;
    await streamEnded();
    await deliver();
    expect(warnings).toEqual([]);
  });

  test('waits for files that are being replaced when the old CA is dropped', async () => {
    const { site, folder, serveAs, subscribe, deliver, warnings } = await setUp();
    const next = await TestSite.create();
    const renewed = await next.issue(person('operator'));
    await subscribe();
    folder.write('ca', site.ca.certificatePem + next.ca.certificatePem);
    folder.write('key', renewed.keyPem);
    await serveAs(next);
    await expect.poll(() => warnings.join(), patience).toContain('does not match');
    folder.write('cert', renewed.certificatePem);
    await deliver();
  });

  test('continues if only its previous key is revoked', async () => {
    const { site, folder, certificate, revoke, streamEnded, subscribe, deliver } = await setUp();
    await subscribe();
    folder.put(await site.issue(person('operator')), [site.ca]);
    revoke(certificate);
    await streamEnded();
    await deliver();
  });

  test("continues when the provisioner's previous certificate loses its CA, also with a list of addresses", async () => {
    const { site, folder, serveAs, start, server, clientOf, subscribe, deliver } = await setUp();
    const next = await TestSite.create();
    const other = await start();
    await subscribe({}, clientOf([server.address, other.address]));
    await serveAs(next, site);
    folder.put(await next.issue(person('operator')), [next.ca]);
    await serveAs(next);
    await deliver();
    await server.stop(0);
    await deliver();
  });
});

describe('a subscriber without valid files', () => {
  test('ends if its certificate expires', async () => {
    const { time, subscribe } = await setUp(shortLived());
    const { ended } = await subscribe();
    time.aheadMs = dayMs / 12;
    expect(await ended).toMatchObject(invalid);
  });

  test('ends if its CA is dropped', async () => {
    const { serveAs, subscribe } = await setUp();
    const { ended } = await subscribe();
    await serveAs(await TestSite.create());
    expect(await ended).toMatchObject(invalid);
  });

  test('ends if its key is revoked during an outage', async () => {
    const { certificate, revoke, server, start, subscribe } = await setUp();
    const { ended } = await subscribe();
    await server.stop(0);
    revoke(certificate);
    await start(server.address);
    expect(await ended).toMatchObject(revokedKey);
  });

  test('warns if it missed a rotation during an outage, and recovers with new files', async () => {
    const { folder, server, start, serveAs, subscribe, deliver, warnings } = await setUp();
    const onDisconnect = vi.fn();
    await subscribe({ onDisconnect });
    const printed = runCommand(['events', '--earliest', '--follow'], server.address, folder);
    await expect.poll(() => printed.out, patience).not.toBe('');
    await server.stop(0);
    await expect.poll(() => printed.err, patience).toContain('reconnecting');
    await vi.waitFor(() => expect(onDisconnect).toHaveBeenCalled(), patience);

    const next = await TestSite.create();
    await serveAs(next);
    await start(server.address);
    const advice = /cannot verify the provisioner .* "slipway operator add"/;
    await expect.poll(() => warnings, patience).toEqual([expect.stringMatching(advice)]);
    await expect.poll(() => printed.err, patience).toMatch(advice);
    folder.put(await next.issue(person('operator')), [next.ca]);
    await deliver();
    await expect.poll(() => printed.err, patience).toContain('reconnected');
    expect(onDisconnect).toHaveBeenCalledOnce();
  });
});

test('fleet --watch names a missing CA in the middle of an outage', async () => {
  const fleet = { getFleetTotals: answering(() => GetFleetTotalsResponse.create()).handler };
  const serve = async (issuer: TestSite, listen: string) => {
    const { files } = await issuer.hold(ofService('provisioner'));
    return startFakeServices({ fleet, listen, credentials: mutualServerCredentials(files) });
  };
  const site = await TestSite.create();
  const server = await serve(site, '127.0.0.1:0');
  const { folder } = await site.hold(person('viewer'));
  const printed = runCommand(['fleet', '--watch'], server.address, folder);
  await expect.poll(() => printed.out, patience).not.toBe('');
  await server.stop(0);
  await expect.poll(() => printed.err, patience).toContain('retrying');
  await serve(await TestSite.create(), server.address);
  await expect.poll(() => printed.err, patience).toContain('cannot verify the provisioner');
});

describe('calls', () => {
  test('succeed as soon as rejected files are replaced, and are executed once', async () => {
    const { site, folder, certificate, revoke, client, pauses } = await setUp();
    revoke(certificate);
    await expect(client.pause('rejected')).rejects.toMatchObject(revokedKey);
    folder.put(await site.issue(person('operator')), [site.ca]);
    await Promise.all([client.pause('a'), client.pause('b')]);
    expect(pauses.map(({ message }) => message).toSorted()).toEqual(['a', 'b']);
  });

  test("succeed as soon as the provisioner trusts the certificate's CA", async () => {
    const { site, folder, serveAs, client } = await setUp();
    const next = await TestSite.create();
    folder.put(await next.issue(person('operator')), [site.ca, next.ca]);
    await expect(client.pause()).rejects.toMatchObject(invalid);
    await serveAs(site, next);
    await client.pause();
  });

  test('use a renewed certificate, while a call in progress finishes with the previous one', async () => {
    const { site, folder, client, pauses, slowPause } = await setUp();
    const slow = client.pause('slow');
    await expect.poll(() => pauses, patience).toHaveLength(1);
    folder.put(await site.issue(person('viewer')), [site.ca]);
    await expect.poll(() => client.pause().catch(({ code }) => code), patience).toBe('PERMISSION_DENIED');
    // A closed channel would destroy its socket within this time.
    await sleep(500);
    slowPause.resolve();
    await slow;
  });
});

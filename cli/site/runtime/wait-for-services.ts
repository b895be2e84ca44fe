// Waits until the systemd units of a site answer on their API ports. It needs neither readiness nor a client certificate.

import type { X509Certificate } from 'node:crypto';
import { connect } from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import { TLSSocket } from 'node:tls';
import { ignoreErrors } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import { CommandError } from '../../command-error.ts';
import type { Terminal } from '../../terminal.ts';
import { unitName } from '../access/service-user.ts';
import { contextOf } from '../context.ts';
import { type Service, services } from '../file-table.ts';
import { certificatesIn } from '../operators.ts';
import { connectionsTo, readRevocations } from '../revocations.ts';
import { readSettings } from '../settings.ts';

type Output = Pick<Terminal, 'env' | 'err' | 'now'>;

export interface WaitOptions {
  /** Returns true if the service has stopped for good. */
  readonly hasFailed: (service: Service) => Promise<boolean>;
  /** For both services together. The default leaves time to load a large store. */
  readonly timeoutMs?: number;
}

const defaultTimeoutMs = 120_000;
const attemptTimeoutMs = 5_000;
const retryMs = 250;

/**
 * Warns instead of waiting for a service whose certificate has expired, because it cannot start. Also warns if the
 * services will refuse the operator's certificate.
 *
 * @throws CommandError if a unit fails, or does not answer in time
 */
export async function waitForServices(site: string, terminal: Output, options: WaitOptions): Promise<void> {
  const { hasFailed, timeoutMs = defaultTimeoutMs } = options;
  const deadline = performance.now() + timeoutMs;
  for (const service of services) {
    const certificate = certificateOf(site, service);
    if (certificate !== undefined && hasExpired(certificate, terminal)) {
      const advice = `Run "slipway certs renew", and then "systemctl restart ${unitName(service)}".`;
      warn(`${unitName(service)} cannot start, because its certificate has expired. ${advice}`, terminal);
      continue;
    }
    const address = contextOf(site)[service];
    while (!(await answers(address, certificate))) {
      if (await hasFailed(service)) throw unitError(service, 'has failed');
      if (performance.now() >= deadline)
        throw unitError(service, `did not answer at ${printable(address)} within ${timeoutMs / 1000} s`);
      // Unlike the timers of systemClock, this one keeps the process alive.
      await sleep(retryMs);
    }
  }
  await checkOperator(site, terminal);
}

function unitError(service: Service, problem: string): CommandError {
  const unit = unitName(service);
  return new CommandError(
    `the unit ${unit} ${problem}. See its log with "journalctl -u ${unit} -n 50". The site is written. Fix the cause, and run "systemctl restart ${unit}".`,
  );
}

/** Returns undefined if the service runs without TLS, or its certificate cannot be read. */
function certificateOf(site: string, service: Service): X509Certificate | undefined {
  const settings = readSettings(site, service);
  if (settings.get('tls.mode') === 'insecure') return undefined;
  return ignoreErrors(() => certificatesIn(settings.get('tls.cert') ?? '')[0]);
}

/**
 * Returns true if an HTTP/2 server answers with this certificate, so that another program on the service's port does
 * not count. No request is sent.
 *
 * @param certificate undefined for a connection without TLS
 */
function answers(address: string, certificate: X509Certificate | undefined): Promise<boolean> {
  const url = `${certificate === undefined ? 'http' : 'https'}://${address}`;
  const session = connect(url, { rejectUnauthorized: false, servername: 'localhost' });
  return new Promise<boolean>((resolve) => {
    let presented: string | undefined;
    session.on('connect', (_session, socket) => {
      if (socket instanceof TLSSocket) presented = socket.getPeerCertificate().fingerprint256;
    });
    session.on('remoteSettings', () => resolve(presented === certificate?.fingerprint256));
    session.on('error', () => resolve(false));
    session.on('close', () => resolve(false));
    AbortSignal.timeout(attemptTimeoutMs).addEventListener('abort', () => resolve(false));
  }).finally(() => session.destroy());
}

async function checkOperator(site: string, terminal: Output): Promise<void> {
  const path = contextOf(site).tls_cert;
  const certificate = ignoreErrors(() => certificatesIn(path)[0]);
  if (certificate === undefined) return;
  if (hasExpired(certificate, terminal))
    return warn(`${path} has expired, so the services refuse it. Run "slipway certs renew".`, terminal);
  // The caller's variables and selected context may belong to another site.
  const connections = () => connectionsTo(site, { env: {}, err: terminal.err });
  const revocations = await readRevocations({ sites: [site], connections }, { env: {}, err: () => {} });
  if (revocations.hasKey(keySha256(certificate)))
    warn(`${path} is revoked, so the services refuse it. Use another operator's context.`, terminal);
}

function hasExpired(certificate: X509Certificate, terminal: Output): boolean {
  return Date.parse(certificate.validTo) < terminal.now().getTime();
}

function warn(message: string, { err }: Output): void {
  err(`warning: ${printable(message)}\n`);
}

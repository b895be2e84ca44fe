// Defines the settings that all services share.

import { resolve } from 'node:path';
import type { TlsConfig } from '../tls/tls-config.ts';
import {
  duration,
  enumOf,
  listenAddress,
  listenHost,
  listOf,
  network,
  path,
  port,
  resolving,
  text,
  verificationKey,
} from './fields.ts';
import { tlsSettings } from './tls-settings.ts';

/** ASCII only, because the site name is sent in gRPC metadata and used in metric labels. */
const sitePattern = /^[!-~](?:[ -~]{0,62}[!-~])?$/;

/**
 * Returns the schema fields that all services share.
 *
 * @param defaults the defaults that differ between services
 */
export function commonFields(defaults: { readonly listen: string; readonly monitorPort: number }) {
  return {
    site: text('a name of at most 64 printable ASCII characters', sitePattern)
      .default('default')
      .describe(
        "The installation's name, 1 to 64 printable ASCII characters. It identifies the site's store, " +
          'so it cannot change. It also labels metrics, log lines and events. A node that one site is ' +
          'provisioning rejects other sites for 2 minutes.',
      ),
    ...logFields(),
    listen: listenAddress().default(defaults.listen),
    monitor_host: listenHost()
      .default('0.0.0.0')
      .describe('The host that serves `/livez`, `/readyz` and `/metrics`.'),
    monitor_port: port()
      .default(defaults.monitorPort)
      .describe('The port for `/livez`, `/readyz` and `/metrics`. 0 disables it.'),
    tls: tlsSettings(),
    shutdown_grace: duration()
      .prefault('20s')
      .describe('The time limit for a graceful stop. Remaining work is then aborted.'),
  };
}

export const nodeNetworksField = listOf(network())
  .default([])
  .describe(
    'The networks in which nodes are accepted and dialled. An empty list allows all except loopback. ' +
      'Unspecified, link-local, multicast and broadcast addresses are always rejected.',
  );

export const jwtVerifyCertField = verificationKey()
  .optional()
  .describe(
    'The public key that verifies provisioning tokens: 64 hex digits (ed25519), or a file with such a ' +
      'key, a PEM public key or a certificate (ed25519, or RSA of at least 2048 bits). Without it, ' +
      'discovery checks no tokens. The provisioner requires it for `features.jwt`.',
  );

export const revokedTokensField = path()
  .optional()
  .describe('The file that lists revoked provisioning tokens and operator keys. Set it on both services.');

/** Returns the schema fields for logging. */
export function logFields() {
  return {
    loglevel: enumOf(['debug', 'info', 'warn', 'error'])
      .default('info')
      .describe('The lowest level that is logged.'),
    logfile: resolving('a path, stdout or stderr', resolveLogfile)
      .default('stdout')
      .describe('`stdout`, `stderr` or a file to append to. SIGHUP reopens it.'),
  };
}

function resolveLogfile(folder: string, value: string, warn: (warning: string) => void): string {
  // /dev/stdout cannot be opened if it is a socket, as it is under systemd.
  const stream = /^(?:\/dev\/)?(std(?:out|err))$/i.exec(value)?.[1];
  if (stream !== undefined) return stream.toLowerCase();
  const file = resolve(folder, value);
  if (/^(?:-|console|syslog|journald?|none|off|discard)$/i.test(value))
    warn(`"${value}" is taken as the file ${file}; write stdout to log to standard output`);
  return file;
}

/** Returns the startup warnings for a service that runs without TLS. */
export function insecureWarnings(config: { readonly tls: TlsConfig }): string[] {
  const { mode, cert, key, ca } = config.tls;
  if (mode !== 'insecure') return [];
  const noTlsWarning =
    'tls.mode is insecure: traffic is not encrypted and peers are not authenticated; bearer tokens and proofs protect ' +
    'nothing, so anyone who can reach these ports can read and modify the traffic';
  const ignoredSettings = Object.entries({ cert, key, ca }).flatMap(([name, path]) =>
    path === undefined ? [] : `tls.${name}`,
  );
  if (ignoredSettings.length === 0) return [noTlsWarning];
  return [noTlsWarning, `${ignoredSettings.join(', ')}: ignored because tls.mode is insecure`];
}

// Defines the settings that all services share.

import { resolve } from 'node:path';
import type { TlsConfig } from '../tls/tls-config.js';
import { duration, enumOf, listenAddress, listenHost, port, resolving, text } from './fields.js';
import { tlsSettings } from './tls-settings.js';

/** ASCII only, because the site name is sent in gRPC metadata and used in metric labels. */
const sitePattern = /^[!-~](?:[ -~]{0,62}[!-~])?$/;

/**
 * Returns the schema fields that all services share.
 *
 * @param defaults the defaults that differ between services
 */
export function commonFields(defaults: { readonly listen: string; readonly monitorPort: number }) {
  return {
    /** The name of this installation. Added to every metric, log line and event. */
    site: text('a name of at most 64 printable ASCII characters', sitePattern).default('default'),
    ...logFields(),
    /** The listen address of the service's API. */
    listen: listenAddress().default(defaults.listen),
    /** The host on which /livez, /readyz and /metrics are served. */
    monitor_host: listenHost().default('0.0.0.0'),
    /** The port for those endpoints. 0 disables them. */
    monitor_port: port().default(defaults.monitorPort),
    /** Encryption, authentication and roles. */
    tls: tlsSettings(),
    /** The time allowed for a graceful shutdown, in milliseconds. Remaining work is then aborted. */
    shutdown_grace: duration().prefault('20s'),
  };
}

/** Returns the schema fields for logging. */
export function logFields() {
  return {
    /** The minimum level that is logged. */
    loglevel: enumOf(['debug', 'info', 'warn', 'error']).default('info'),
    /** `stdout`, `stderr`, or the file that log lines are appended to. */
    logfile: resolving('a path, stdout or stderr', resolveLogfile).default('stdout'),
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

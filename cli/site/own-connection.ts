// Chooses the connection to the provisioner of a site's directory.

import { existsSync } from 'node:fs';
import type { ConnectionOptions } from '../connection/options.js';
import type { Terminal } from '../terminal.js';
import { contextOf } from './context.js';
import { readSettings } from './settings.js';

/** Ignores the current context, and trusts the site's own CA, so that the answer cannot come from another site. */
export function connectionTo(site: string, options: ConnectionOptions, { env }: Terminal): ConnectionOptions {
  const own = contextOf(site);
  const settings = readSettings(site, 'provisioner');
  if (settings.get('tls.mode') === 'insecure')
    return { provisioner: own.provisioner, insecure: true, ...options };
  const tlsCa = existsSync(own.tls_ca) ? own.tls_ca : (settings.get('tls.ca') ?? own.tls_ca);
  if (options.context !== undefined) return { tlsCa, ...options };
  const identity = !env.SLIPWAY_TLS_CERT &&
    existsSync(own.tls_key) && { tlsCert: own.tls_cert, tlsKey: own.tls_key };
  return { provisioner: env.SLIPWAY_PROVISIONER || own.provisioner, tlsCa, ...identity, ...options };
}

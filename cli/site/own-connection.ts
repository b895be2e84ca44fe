// Chooses the connection to the provisioner of a site's directory.

import { existsSync } from 'node:fs';
import { Contexts, type Environment } from '../../client/contexts.ts';
import { ignoreErrors } from '../../shared/errors.ts';
import type { ConnectionOptions } from '../connection/options.ts';
import type { Terminal } from '../terminal.ts';
import { contextOf, restoreOfSite } from './context.ts';
import { isOnKubernetes } from './layout.ts';
import { readSettings } from './settings.ts';

/** Ignores the contexts of other directories, and trusts the site's own CA, so that the answer cannot come from another site. */
export function connectionTo(site: string, given: ConnectionOptions, { env }: Terminal): ConnectionOptions {
  const options = limitToSite(site, given, env);
  const own = contextOf(site);
  const settings = readSettings(site, 'provisioner');
  if (settings.get('tls.mode') === 'insecure')
    return { provisioner: own.provisioner, insecure: true, ...options };
  const tlsCa = existsSync(own.tls_ca) ? own.tls_ca : (settings.get('tls.ca') ?? own.tls_ca);
  // Only its context knows how this machine reaches a cluster, as through a forwarded port.
  const usesContext = isOnKubernetes(site) && selectedCa(env) === own.tls_ca;
  if (options.context !== undefined || usesContext) return { tlsCa, ...options };
  const identity = !env.SLIPWAY_TLS_CERT &&
    existsSync(own.tls_key) && { tlsCert: own.tls_cert, tlsKey: own.tls_key };
  return { provisioner: env.SLIPWAY_PROVISIONER || own.provisioner, tlsCa, ...identity, ...options };
}

/** For a command that uses both a site's files and a provisioner. If the files are a copy's, it must not change the original. */
export function limitToSite<Options extends ConnectionOptions>(
  site: string,
  options: Options,
  env: Environment,
): Options {
  const restore = ignoreErrors(() => restoreOfSite(contextOf(site), Contexts.required(env)));
  return restore === undefined ? options : { ...options, restore };
}

/** Returns the path of the CA in the selected context, if there is one. */
function selectedCa(env: Environment): string | undefined {
  const contexts = Contexts.of(env);
  const name = env.SLIPWAY_CONTEXT?.trim() || contexts?.currentName();
  return name === undefined ? undefined : ignoreErrors(() => contexts?.read(name).tls_ca);
}

// Finds a site that `slipway init` created, and reads what user data needs from it.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Contexts, type Environment } from '../../client/contexts.js';
import { loadProvisionerConfig } from '../../services/provisioner/config.js';
import { readConfigFile } from '../../shared/config/config-file.js';
import { expandHome } from '../../shared/files/home.js';
import type { Secret } from '../../shared/trust/secret.js';
import { UsageError } from '../command-error.js';
import { sitePaths, systemDirectory } from '../init/layout.js';

export interface SiteChoice {
  readonly site?: string;
  readonly context?: string | undefined;
}

/**
 * Returns the absolute path of the named site. Otherwise tries the working directory, the selected context's
 * directory and /etc/slipway.
 *
 * @throws UsageError if there is none; SettingsError if the context is unusable
 */
export function findSite({ site, context }: SiteChoice, env: Environment): string {
  const isSite = (directory: string) => existsSync(join(directory, sitePaths.provisioner));
  const choose = (): string => {
    if (site !== undefined) return resolve(expandHome(site, env));
    if (context === undefined && isSite('.')) return resolve();
    const name = context ?? (env.SLIPWAY_CONTEXT?.trim() || Contexts.of(env)?.currentName());
    if (name === undefined) return systemDirectory;
    const { tls_ca: ca } = Contexts.required(env).read(name);
    if (ca === undefined)
      throw new UsageError(`the context ${name} does not lead to a site. Pass --site DIR.`);
    return resolve(ca, '../..');
  };
  const directory = choose();
  if (isSite(directory)) return directory;
  throw new UsageError(
    `found no site: ${directory} has no ${sitePaths.provisioner}. Pass --site with the directory that "slipway init" created.`,
  );
}

/**
 * Returns the newest provisioning secret, and the paths of the services' CA and the provisioner's certificate.
 *
 * @throws UsageError if the provisioner would not accept a limited token; ConfigError
 */
export function readSite(
  directory: string,
  { HOME, SLIPWAY_NODE_KEYS }: Environment,
): { secret: Secret; ca: string; cert: string | undefined } {
  const file = join(directory, sitePaths.provisioner);
  // The other SLIPWAY_ variables in an operator's shell are meant for the CLI.
  const { config } = loadProvisionerConfig({ file, env: { HOME, SLIPWAY_NODE_KEYS } });
  if (config.node_keys === 'off') {
    throw new UsageError(
      `node_keys is off in ${file}, and limited tokens need it. Set "node_keys: optional" there, and restart the provisioner.`,
    );
  }
  const [secret] = config.tokens;
  if (secret === undefined) throw new UsageError(`${file} has no provisioning secret. Set token_file there.`);
  return {
    secret,
    ca: config.tls.ca ?? join(directory, sitePaths.certificates, 'ca.pem'),
    cert: config.tls.cert,
  };
}

/** Returns the `discovery` setting of the site's own agent, which has the host that `init` was given. */
export function readReportAddress(directory: string): unknown {
  const path = join(directory, sitePaths.agent);
  const { discovery } = readConfigFile({ path, namedBy: undefined }).settings;
  if (discovery !== undefined) return discovery;
  throw new UsageError(
    `found no discovery address in ${path}. Set discovery in the file for --agent-config.`,
  );
}

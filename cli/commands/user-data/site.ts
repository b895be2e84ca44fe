// Reads the settings of a site that user data needs.

import type { Environment } from '../../../client/contexts.ts';
import { loadProvisionerConfig, type ProvisionerConfig } from '../../../services/provisioner/config.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import { UsageError } from '../../command-error.ts';
import { sitePaths } from '../../site/file-table.ts';
import { isOnKubernetes, siteFile } from '../../site/layout.ts';

export interface SiteSettings {
  readonly directory: string;
  /** The path of the provisioner's settings. */
  readonly file: string;
  /** The newest provisioning secret. */
  readonly secret: Secret;
  /** The paths of the services' CA and the provisioner's certificate. */
  readonly ca: string;
  readonly cert: string | undefined;
  readonly joinRules: ProvisionerConfig['join'];
  /** True if other provisioners may run with other settings. */
  readonly mayHaveMembers: boolean;
}

/** @throws UsageError if the provisioner would not accept a limited token; ConfigError */
export function readSite(directory: string, { HOME, SLIPWAY_NODE_KEYS }: Environment): SiteSettings {
  const file = siteFile(directory, sitePaths.provisioner);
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
    directory,
    file,
    secret,
    ca: config.tls.ca ?? siteFile(directory, sitePaths.siteCa),
    cert: config.tls.cert,
    joinRules: config.join,
    mayHaveMembers: config.member !== undefined || isOnKubernetes(directory),
  };
}

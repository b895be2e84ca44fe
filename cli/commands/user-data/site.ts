// Reads the settings of a site that user data needs.

import type { Environment } from '../../../client/contexts.js';
import { loadProvisionerConfig } from '../../../services/provisioner/config.js';
import type { Secret } from '../../../shared/trust/secret.js';
import { UsageError } from '../../command-error.js';
import { sitePaths } from '../../site/file-table.js';
import { siteFile } from '../../site/layout.js';

/**
 * Returns the newest provisioning secret, and the paths of the services' CA and the provisioner's certificate.
 *
 * @throws UsageError if the provisioner would not accept a limited token; ConfigError
 */
export function readSite(
  directory: string,
  { HOME, SLIPWAY_NODE_KEYS }: Environment,
): { secret: Secret; ca: string; cert: string | undefined } {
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
    secret,
    ca: config.tls.ca ?? siteFile(directory, sitePaths.siteCa),
    cert: config.tls.cert,
  };
}

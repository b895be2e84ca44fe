// Decides from a provisioner's settings whether anyone learns of the site's problems.

import type { ConfigSource } from '../../../shared/config/load.js';
import { loadProvisionerConfig } from '../config.js';
import { asksForProblems } from '../settings/webhooks.js';

/** @throws ConfigError if the settings are invalid */
export function reportsProblems(source: ConfigSource): boolean {
  const { config } = loadProvisionerConfig(source);
  return config.external_alerts || config.webhooks.some(asksForProblems);
}

// Decides from a provisioner's settings whether anyone learns of the site's problems.

import type { ConfigSource } from '../../../shared/config/load.ts';
import { loadProvisionerConfig } from '../config.ts';
import { asksForProblems } from '../settings/webhooks.ts';

/** @throws ConfigError if the settings are invalid */
export function reportsProblems(source: ConfigSource): boolean {
  const { config } = loadProvisionerConfig(source);
  return config.external_alerts || config.webhooks.some(asksForProblems);
}

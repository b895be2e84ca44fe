// Runs a service's configuration check, loading only that service's code.

import type { ConfigSource } from '../../../shared/config/load.js';
import type { Problem } from '../../../shared/config-error.js';

/** Services that have a configuration file. The mock node only has flags. */
export const checkedServices = ['discovery', 'provisioner', 'agent'] as const;

export type CheckedService = (typeof checkedServices)[number];

export interface CheckResult {
  readonly problems: readonly Problem[];
  readonly warnings: readonly string[];
  /** The error as the service would print it. Empty if there are no problems. */
  readonly message: string;
}

/**
 * @param warn receives each warning that the service would log at startup
 * @throws ConfigError listing every problem
 */
export async function checkService(
  service: CheckedService,
  source: ConfigSource,
  warn: (warning: string) => void,
): Promise<void> {
  switch (service) {
    case 'discovery':
      return (await import('../../../services/discovery/offline/check.js')).checkDiscovery(source, warn);
    case 'provisioner':
      return (await import('../../../services/provisioner/offline/check.js')).checkProvisioner(source, warn);
    case 'agent':
      return (await import('../../../services/agent/offline/check.js')).checkAgent(source, warn);
  }
}

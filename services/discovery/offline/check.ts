// Validates a configuration, and the files that it names, with the service's own startup code.

import { systemClock } from '../../../shared/async/clock.ts';
import type { ConfigSource } from '../../../shared/config/load.ts';
import { finishCheck, warningsTo } from '../../../shared/process/config-check.ts';
import { loadDiscoveryConfig } from '../config.ts';
import { openFiles } from '../files.ts';
import { readTargetFile } from '../probes/targets.ts';

/** @throws ConfigError listing every problem */
export async function checkDiscovery(source: ConfigSource, warn: (warning: string) => void): Promise<void> {
  const { config, warnings } = loadDiscoveryConfig(source);
  for (const warning of warnings) warn(warning);
  const log = warningsTo('discovery', warn);
  const opening = openFiles(config, {
    clock: systemClock,
    log,
    readText: readTargetFile,
    strictTargets: true,
  });
  await finishCheck('discovery', opening, config, [], warn);
}

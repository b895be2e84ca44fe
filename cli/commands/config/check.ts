// Validates a configuration by loading it, and the certificates, keys, tokens and secrets that it names, with the
// service's own startup code.

import {
  type SiteFeatures,
  siteFeatures,
} from '../../../services/provisioner/configuration/profiles/warnings.js';
import { systemClock } from '../../../shared/async/clock.js';
import type { ConfigSource } from '../../../shared/config/load.js';
import { ConfigError, type Problem } from '../../../shared/config-error.js';
import { findProcessProblems, type ProcessSettings } from '../../../shared/process/preflight.js';
import { type Logger, loggerTo } from '../../../shared/telemetry/logger.js';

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
  const dependencies = { clock: systemClock, log: warningsTo(service, warn) };
  switch (service) {
    case 'discovery': {
      const { loadDiscoveryConfig } = await import('../../../services/discovery/config.js');
      const { config, warnings } = loadDiscoveryConfig(source);
      for (const warning of warnings) warn(warning);
      const { openFiles } = await import('../../../services/discovery/files.js');
      const { readTargetFile: readText } = await import('../../../services/discovery/probes/targets.js');
      const opening = openFiles(config, { ...dependencies, readText, strictTargets: true });
      return await finishCheck(service, opening, config, [], warn);
    }
    case 'agent':
      return await (await import('../../../services/agent/check.js')).checkAgent(source, warn);
    case 'provisioner': {
      const { loadProvisionerConfig } = await import('../../../services/provisioner/config.js');
      const { config, warnings } = loadProvisionerConfig(source);
      for (const warning of warnings) warn(warning);
      const { openTrust } = await import('../../../services/provisioner/startup/trust.js');
      const { findDataDirProblem } = await import('../../../services/provisioner/store/local/data-dir.js');
      const message = findDataDirProblem(config.data_dir, { isEmbedded: config.member === undefined });
      const problems = message === undefined ? [] : [{ path: 'data_dir', message }];
      if (config.profiles !== undefined)
        problems.push(...(await checkProfiles(config.profiles, siteFeatures(config), warn)));
      const opening = openTrust(config, { ...dependencies, strict: true });
      await finishCheck(service, opening, config, problems, warn);
      const { tracingEndpoint } = await import(
        '../../../services/provisioner/monitoring/tracing/open-tracer.js'
      );
      tracingEndpoint(source.env, dependencies.log);
      const { findCommandProblem } = await import(
        '../../../services/provisioner/configuration/helper/command.js'
      );
      const problem = config.helper && (await findCommandProblem(config.helper, source.env.PATH));
      if (problem !== undefined) warn(`${problem}; runs will fail until it can be started`);
    }
  }
}

async function checkProfiles(
  path: string,
  features: SiteFeatures,
  warn: (warning: string) => void,
): Promise<Problem[]> {
  const { ProfileFiles } = await import('../../../services/provisioner/configuration/profiles/files.js');
  const { loadProfiles } = await import('../../../services/provisioner/configuration/profiles/load.js');
  try {
    for (const warning of (await loadProfiles(new ProfileFiles(path), features)).warnings) warn(warning);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map(({ message }) => ({ path: 'profiles', message }));
  }
}

/** Closes the service's files again, and throws their problems together with all others. */
async function finishCheck(
  service: CheckedService,
  opening: Promise<{ close(): void }>,
  settings: ProcessSettings,
  others: readonly Problem[],
  warn: (warning: string) => void,
): Promise<void> {
  const problems: Problem[] = [];
  try {
    (await opening).close();
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    problems.push(...error.problems);
  }
  problems.push(...others, ...(await findProcessProblems(settings, warn)));
  if (problems.length > 0) throw new ConfigError(`the configuration of ${service}`, problems);
}

/** Returns a logger that passes warning and error messages to `warn`. */
function warningsTo(service: string, warn: (warning: string) => void): Logger {
  const write = (line: string) => {
    const { msg } = JSON.parse(line) as { readonly msg?: unknown };
    if (typeof msg === 'string') warn(msg);
  };
  return loggerTo({ write }, { service, site: '', level: 'warn' });
}

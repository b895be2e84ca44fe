// Validates a configuration, and the files that it names, with the service's own startup code.

import { systemClock } from '../../../shared/async/clock.ts';
import type { ConfigSource } from '../../../shared/config/load.ts';
import { ConfigError, type Problem } from '../../../shared/config-error.ts';
import { finishCheck, warningsTo } from '../../../shared/process/config-check.ts';
import { loadProvisionerConfig } from '../config.ts';
import { findCommandProblem } from '../content/helper/command.ts';
import { ProfileFiles, readBounded } from '../content/profiles/files.ts';
import { loadProfiles } from '../content/profiles/load.ts';
import { type SiteFeatures, siteFeatures } from '../content/profiles/warnings.ts';
import { tracingEndpoint } from '../monitoring/tracing/open-tracer.ts';
import { openTrust } from '../startup/trust.ts';
import { findDataDirProblem } from '../state/store/local/data-dir.ts';

/** @throws ConfigError listing every problem */
export async function checkProvisioner(source: ConfigSource, warn: (warning: string) => void): Promise<void> {
  const { config, warnings } = loadProvisionerConfig(source);
  for (const warning of warnings) warn(warning);
  const log = warningsTo('provisioner', warn);
  const { hostPathOf = (path) => path } = source;
  // A container's volume and the programs of its image cannot be checked from the host.
  const isForContainer = source.hostPathOf !== undefined;
  const message = isForContainer
    ? undefined
    : findDataDirProblem(config.data_dir, { isEmbedded: config.member === undefined });
  const problems = message === undefined ? [] : [{ path: 'data_dir', message }];
  if (config.profiles !== undefined) {
    const files = new ProfileFiles(config.profiles, readBounded, hostPathOf);
    problems.push(...(await checkProfiles(files, siteFeatures(config), warn)));
  }
  const opening = openTrust(config, { clock: systemClock, log, strict: true });
  await finishCheck('provisioner', opening, config, problems, warn);
  tracingEndpoint(source.env, log);
  if (config.helper === undefined) return;
  const [program, ...args] = config.helper;
  if (isForContainer && hostPathOf(program) === program) return;
  const problem = await findCommandProblem([hostPathOf(program), ...args], source.env.PATH);
  if (problem !== undefined) warn(`${problem}; runs will fail until it can be started`);
}

async function checkProfiles(
  files: ProfileFiles,
  features: SiteFeatures,
  warn: (warning: string) => void,
): Promise<Problem[]> {
  try {
    const { warnings } = await loadProfiles(files, features, { needsSecretsDir: 'ALWAYS' });
    for (const warning of warnings) warn(warning);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map(({ message }) => ({ path: 'profiles', message }));
  }
}

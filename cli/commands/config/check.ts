// Finds a service's configuration, validates it, and checks that the service's user can read the files that it names.

import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { ConfigSource } from '../../../shared/config/load.ts';
import { chooseFile } from '../../../shared/config/load.ts';
import { withVariableOrigins } from '../../../shared/config/origin.ts';
import type { Problem } from '../../../shared/config-error.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { sitePaths } from '../../site/file-table.ts';
import { siteAt } from '../../site/find.ts';
import { enclosingSite, hostPathOf, isOnKubernetes, layoutOf, siteFile } from '../../site/layout.ts';

/** Services that have a configuration file. The mock node only has flags. */
export const checkedServices = ['discovery', 'provisioner', 'agent'] as const;

export type CheckedService = (typeof checkedServices)[number];

export interface CheckResult {
  readonly problems: readonly Problem[];
  readonly warnings: readonly string[];
  /** True if a site's provisioner has neither a webhook for problems nor alerts. False if there are problems. */
  readonly lacksNotification: boolean;
  /** The error as the service would print it. Empty if there are no problems. */
  readonly message: string;
  /** The absolute path of the file, which may not exist. */
  readonly path: string;
  /** Set if the file is a container's. Returns the host's path for a path in the container. */
  readonly hostPathOf: ConfigSource['hostPathOf'];
  /** The file, if it was found in the working directory's site. */
  readonly found: string | undefined;
}

/** @param file defaults to SLIPWAY_CONFIG, then to the site in the working directory, then to /etc/slipway */
export async function checkConfiguration(
  service: CheckedService,
  file: string | undefined,
  env: NodeJS.ProcessEnv,
): Promise<CheckResult> {
  const isNamed = chooseFile({ file, env }, service).namedBy !== undefined;
  const found = isNamed ? undefined : fileOfSiteHere(service);
  let source: ConfigSource = { file: found ?? file, env };
  const path = resolve(chooseFile(source, service).path);
  const site = enclosingSite(dirname(path));
  const warnings: string[] = [];
  const problems: Problem[] = [];
  const isOfSite = site !== undefined && path === siteFile(site, sitePaths[service]);
  if (service !== 'agent' && isOfSite) {
    if (layoutOf(site) === 'compose' || isOnKubernetes(site))
      source = { ...source, hostPathOf: (each) => hostPathOf(site, each) };
    const { findUnreadable } = await import('../../site/access/check.ts');
    for (const { setting, message, preventsStart } of await findUnreadable(site, service)) {
      if (preventsStart) problems.push({ path: setting, message });
      else warnings.push(message);
    }
  }
  const errors = problems.length > 0 ? [new ConfigError(`the files of ${service}`, problems)] : [];
  try {
    await withVariableOrigins(env, () => checkService(service, source, (warning) => warnings.push(warning)));
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    errors.unshift(error);
  }
  const isValidSite = service === 'provisioner' && isOfSite && errors.length === 0;
  return {
    lacksNotification: isValidSite && !(await reportsProblems(source)),
    problems: errors.flatMap((error) => error.problems),
    warnings,
    message: errors.map((error) => error.message).join('\n'),
    path,
    hostPathOf: source.hostPathOf,
    found,
  };
}

async function reportsProblems(source: ConfigSource): Promise<boolean> {
  return (await import('../../../services/provisioner/offline/notification.ts')).reportsProblems(source);
}

function fileOfSiteHere(service: CheckedService): string | undefined {
  const site = ignoreErrors(() => siteAt('.'));
  if (site === undefined) return undefined;
  const path = siteFile(site, sitePaths[service]);
  return existsSync(path) ? path : undefined;
}

/** Loads only this service's code. @throws ConfigError listing every problem */
async function checkService(
  service: CheckedService,
  source: ConfigSource,
  warn: (warning: string) => void,
): Promise<void> {
  switch (service) {
    case 'discovery':
      return (await import('../../../services/discovery/offline/check.ts')).checkDiscovery(source, warn);
    case 'provisioner':
      return (await import('../../../services/provisioner/offline/check.ts')).checkProvisioner(source, warn);
    case 'agent':
      return (await import('../../../services/agent/offline/check.ts')).checkAgent(source, warn);
  }
}

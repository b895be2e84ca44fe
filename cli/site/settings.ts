// Reads the settings of a site that may be damaged or incomplete.

import { dirname, join, resolve } from 'node:path';
import { agentSchema } from '../../services/agent/config.ts';
import { discoverySchema } from '../../services/discovery/config.ts';
import {
  type EnrolmentSettings,
  provisionerSchema,
  readEnrolmentSettings,
} from '../../services/provisioner/config.ts';
import { type ConfigFile, readConfigFile } from '../../shared/config/config-file.ts';
import { overlayEnvironment } from '../../shared/config/environment.ts';
import { secretsIn } from '../../shared/config/exposed-secrets.ts';
import { type PathContext, resolvePaths } from '../../shared/config/paths.ts';
import { settingsOf } from '../../shared/config/schema.ts';
import { ConfigError } from '../../shared/config-error.ts';
import { UsageError } from '../command-error.ts';
import type { Service } from './file-table.ts';
import { sitePaths } from './file-table.ts';
import { layoutOf, siteFile } from './layout.ts';

export const settingsSchemas = {
  discovery: discoverySchema,
  provisioner: provisionerSchema,
  agent: agentSchema,
};

/** Returns the unvalidated values by their dotted names, with absolute paths. An unreadable file has none. */
export function readSettings(
  site: string,
  program: keyof typeof settingsSchemas,
): ReadonlyMap<string, string> {
  const flatten = (value: unknown, names: string[]): [string, string][] =>
    typeof value === 'object'
      ? Object.entries(value ?? {}).flatMap(([name, inner]) => flatten(inner, [...names, name]))
      : [[names.join('.'), String(value)]];
  const context = {
    folder: resolve(siteFile(site, sitePaths[program]), '..'),
    env: process.env,
    warn: () => {},
  };
  return new Map(flatten(resolvePaths(rawSettings(site, program), settingsSchemas[program], context), []));
}

export interface SettingPath {
  readonly setting: string;
  readonly path: string;
  /** True if the setting's schema declares that the file or directory holds secrets. */
  readonly isSecret: boolean;
}

/**
 * Returns the absolute paths in a service's settings, each with its setting.
 *
 * @param root the site's directory as the service sees it
 */
export function readSettingPaths(site: string, service: Service, root: string): SettingPath[] {
  const folder = dirname(siteFile(root, sitePaths[service], layoutOf(site)));
  return listSettingPaths(rawSettings(site, service), service, { folder, env: process.env });
}

/** Returns the absolute paths in a program's unvalidated settings, each with its setting. */
export function listSettingPaths(
  settings: object,
  program: keyof typeof settingsSchemas,
  context: Pick<PathContext, 'folder' | 'env'>,
): SettingPath[] {
  const found: SettingPath[] = [];
  resolvePaths(settings, settingsSchemas[program], {
    ...context,
    warn: () => {},
    mapPath: (path, setting, isSecret) => {
      found.push({ setting, path, isSecret });
      return path;
    },
  });
  return found;
}

/** Returns true if the site's profiles come from `slipway apply` instead of its files. */
export function isPublishing(site: string): boolean {
  return readSettings(site, 'provisioner').get('publish') === 'true';
}

/** Returns the provisioner's `node_keys` and `empty_store`, with their defaults. */
export function readEnrolment(site: string, env: NodeJS.ProcessEnv = {}): EnrolmentSettings {
  const written = rawSettings(site, 'provisioner');
  const { settings } = overlayEnvironment(written, settingsOf(provisionerSchema), env, 'provisioner');
  return readEnrolmentSettings(settings);
}

/** Returns true if the settings file itself contains a secret, such as a database password. */
export function hasInlineSecret(site: string, service: Service): boolean {
  return secretsIn(rawSettings(site, service), settingsSchemas[service]).length > 0;
}

function rawSettings(site: string, program: keyof typeof settingsSchemas): ConfigFile['settings'] {
  try {
    return readConfigFile({ path: siteFile(site, sitePaths[program]), namedBy: undefined }).settings;
  } catch (error) {
    if (error instanceof ConfigError) return {};
    throw error;
  }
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

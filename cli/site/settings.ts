// Reads the settings of a site that may be damaged or incomplete.

import { join } from 'node:path';
import { agentSchema } from '../../services/agent/config.js';
import { discoverySchema } from '../../services/discovery/config.js';
import { provisionerSchema } from '../../services/provisioner/config.js';
import { readConfigFile } from '../../shared/config/config-file.js';
import { resolvePaths } from '../../shared/config/paths.js';
import { ConfigError } from '../../shared/config-error.js';
import { UsageError } from '../command-error.js';
import { sitePaths } from './file-table.js';
import { siteFile } from './layout.js';

const schemas = { discovery: discoverySchema, provisioner: provisionerSchema, agent: agentSchema };

/** Returns the unvalidated values by their dotted names, with absolute paths. An unreadable file has none. */
export function readSettings(site: string, program: keyof typeof schemas): ReadonlyMap<string, string> {
  const flatten = (value: unknown, names: string[]): [string, string][] =>
    typeof value === 'object'
      ? Object.entries(value ?? {}).flatMap(([name, inner]) => flatten(inner, [...names, name]))
      : [[names.join('.'), String(value)]];
  try {
    const { settings, folder } = readConfigFile({
      path: siteFile(site, sitePaths[program]),
      namedBy: undefined,
    });
    return new Map(
      flatten(resolvePaths(settings, schemas[program], { folder, env: process.env, warn: () => {} }), []),
    );
  } catch (error) {
    if (error instanceof ConfigError) return new Map();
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

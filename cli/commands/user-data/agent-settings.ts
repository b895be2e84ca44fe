// Builds and validates the agent.yaml that user data installs.

import { join } from 'node:path';
import { stringify } from 'yaml';
import { type AgentConfig, loadAgentConfig } from '../../../services/agent/config.ts';
import type { HttpProxy } from '../../../shared/agent/call-home/connect-proxy.ts';
import { parseConfig, readConfigFile } from '../../../shared/config/config-file.ts';
import { UsageError } from '../../command-error.ts';
import { sitePaths } from '../../site/file-table.ts';
import { systemDirectory } from '../../site/layout.ts';

/** The settings' path on the node. */
export const agentSettingsPath: string = join(systemDirectory, sitePaths.agent);

export interface AgentSettings {
  readonly text: string;
  /** The settings as the node will read them. */
  readonly config: AgentConfig;
  readonly warnings: readonly string[];
}

/**
 * Adds the site's defaults to the settings in the file at `path`. `overrides` take precedence over the file.
 *
 * @param siteDiscovery returns the site's address for nodes, and is called only if the file has none
 * @throws ConfigError with the file's line numbers; UsageError
 */
export function agentSettings(
  siteDiscovery: () => unknown,
  path: string | undefined,
  overrides: { readonly managed?: true; readonly identity?: string },
): AgentSettings {
  const file =
    path === undefined
      ? parseConfig('', 'the defaults')
      : readConfigFile({ path, namedBy: '--agent-config' });
  const discovery = file.settings.discovery ?? siteDiscovery();
  const settings = {
    discovery,
    call_home: true,
    call_home_keep_open: true,
    ...file.settings,
    ...overrides,
  };
  // Relative paths start at the file's directory on the node.
  const loaded = loadAgentConfig(
    { file: undefined, env: {} },
    { ...file, settings, folder: systemDirectory },
  );
  const { proxy } = loaded.config;
  // The script of a cloud-config document reads this line.
  const written = proxy === undefined ? settings : { ...settings, proxy: proxyUrlOf(proxy) };
  const text = stringify(written, { lineWidth: 0 });
  if (text.includes('\ufffd'))
    throw new UsageError(`${file.source} is not valid UTF-8 or UTF-16; save it as UTF-8`);
  const isEmpty = path !== undefined && Object.keys(file.settings).length === 0;
  const warnings = [...loaded.warnings, ...(isEmpty ? [`${file.source} has no settings`] : [])];
  return { config: loaded.config, text, warnings };
}

/** Returns the URL, with its password, in a form that the agent, curl and wget read alike, and that YAML does not quote. */
export function proxyUrlOf({ address, credentials }: HttpProxy): string {
  if (credentials === undefined) return `http://${address}`;
  // The first colon separates the user from the password.
  const userInfo = encodeURIComponent(credentials.reveal()).replace('%3A', ':');
  return `http://${userInfo}@${address}`;
}

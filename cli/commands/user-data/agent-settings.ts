// Builds and validates the agent.yaml that user data installs.

import { stringify } from 'yaml';
import { type AgentConfig, loadAgentConfig } from '../../../services/agent/config.js';
import { parseConfig, readConfigFile } from '../../../shared/config/config-file.js';
import { UsageError } from '../../command-error.js';
import { systemDirectory } from '../../site/layout.js';
import { readReportAddress } from '../../site/settings.js';

export interface AgentSettings {
  readonly text: string;
  /** The settings as the node will read them. */
  readonly config: AgentConfig;
  readonly warnings: readonly string[];
}

/**
 * Adds the site's defaults to the settings in the file at `path`. `managed` overrides the file.
 *
 * @throws ConfigError with the file's line numbers; UsageError
 */
export function agentSettings(site: string, path: string | undefined, managed: boolean): AgentSettings {
  const file =
    path === undefined
      ? parseConfig('', 'the defaults')
      : readConfigFile({ path, namedBy: '--agent-config' });
  const discovery = file.settings.discovery ?? readReportAddress(site);
  const settings = {
    discovery,
    call_home: true,
    call_home_keep_open: true,
    ...file.settings,
    ...(managed && { managed }),
  };
  // Relative paths start at the file's directory on the node.
  const loaded = loadAgentConfig(
    { file: undefined, env: {} },
    { ...file, settings, folder: systemDirectory },
  );
  const text = stringify(settings, { lineWidth: 0 });
  if (text.includes('\ufffd'))
    throw new UsageError(`${file.source} is not valid UTF-8 or UTF-16; save it as UTF-8`);
  const isEmpty = path !== undefined && Object.keys(file.settings).length === 0;
  const warnings = [...loaded.warnings, ...(isEmpty ? [`${file.source} has no settings`] : [])];
  return { config: loaded.config, text, warnings };
}

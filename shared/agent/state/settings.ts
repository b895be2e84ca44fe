// Formats and parses server.conf, which has one `key = value` line per setting.

export type Settings = ReadonlyMap<string, string>;

export const provisionKey = 'plugin.choria.server.provision';
const trueValues = new Set(['1', 'true', 'yes', 'y', 'on', 't']);

/** Returns the text of server.conf. The settings must be validated, because nothing is escaped. */
export function formatSettings(settings: Settings): string {
  let text = '';
  for (const [key, value] of settings) text += value === '' ? `${key} =\n` : `${key} = ${value}\n`;
  return text;
}

/** Parses server.conf. Skips blank lines, comments and lines without `=`. The last value of a key wins. */
export function parseSettings(text: string): Settings {
  const settings = new Map<string, string>();
  for (const raw of text.split('\n')) {
    const line = raw.trim();
    const equals = line.indexOf('=');
    if (line.startsWith('#') || equals < 1) continue;
    settings.set(line.slice(0, equals).trim(), line.slice(equals + 1).trim());
  }
  return settings;
}

export interface ProvisioningDefaults {
  /** The token's `chpd` claim. */
  readonly provisioningByDefault: boolean;
  /** A site that delivers files need not run Choria, so its helper need not know Choria's setting. */
  readonly hasHelperFiles: boolean;
}

/**
 * Returns true if a node that starts with these settings is in provisioning mode.
 * `plugin.choria.server.provision` decides if it is set.
 */
export function enablesProvisioning(settings: Settings, defaults: ProvisioningDefaults): boolean {
  const value = settings.get(provisionKey);
  if (value === undefined) return defaults.provisioningByDefault && !defaults.hasHelperFiles;
  return trueValues.has(value.toLowerCase());
}

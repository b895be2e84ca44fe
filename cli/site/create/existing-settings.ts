// Reads the settings files that `init --force` edits.

import { existsSync } from 'node:fs';
import { type ConfigFile, readConfigFile } from '../../../shared/config/config-file.ts';
import { settingsOf } from '../../../shared/config/schema.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { CommandError } from '../../command-error.ts';
import { sitePaths } from '../file-table.ts';
import { type SiteLayout, siteFile } from '../layout.ts';
import { settingsSchemas } from '../settings.ts';
import { SettingsEditor } from '../settings-editor.ts';
import type { Program } from '../settings-file.ts';

export const programs: readonly Program[] = ['discovery', 'provisioner', 'agent'];

export interface ExistingFile {
  readonly editor: SettingsEditor;
  /** Locates a setting in the file as it is on disk. */
  readonly lineOf: ConfigFile['lineOf'];
}

/** Has no entry for a file that is missing or has no settings. */
export type ExistingSettings = Partial<Record<Program, ExistingFile>>;

/** @throws CommandError if a file cannot be parsed, because it may have a join rule or a guard */
export function readExistingSettings(directory: string, layout: SiteLayout): ExistingSettings {
  const existing: ExistingSettings = {};
  for (const program of programs) {
    const path = siteFile(directory, sitePaths[program], layout);
    if (!existsSync(path)) continue;
    const { settings, lineOf } = parseOrRefuse(path);
    if (Object.keys(settings).length === 0) continue;
    const editor = new SettingsEditor(readTextFile(path, maxFileBytes.configuration));
    // The services reject a key such as "tls.mode", but its meaning is clear.
    for (const key of Object.keys(settings)) if (isNestedSetting(program, key)) editor.nest(key);
    existing[program] = { editor, lineOf };
  }
  return existing;
}

function isNestedSetting(program: Program, key: string): boolean {
  if (!key.includes('.')) return false;
  return settingsOf(settingsSchemas[program]).some(({ path }) => path === key || path.startsWith(`${key}.`));
}

function parseOrRefuse(path: string): ConfigFile {
  try {
    return readConfigFile({ path, namedBy: undefined });
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    throw new CommandError(
      `cannot keep the site's settings: ${cause.message}\n` +
        'Nothing was changed. Correct the file, or take it from git or a backup. To start from new settings instead, ' +
        'move the file away, repeat the command, and add your own settings, such as join rules, before you restart the services.',
      { cause },
    );
  }
}

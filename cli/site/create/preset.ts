// Chooses the settings and starter files for a site, from the options of `slipway init` and the site's existing files.

import { existsSync } from 'node:fs';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { lackingSettings, type RecommendedSetting, recommendedSettings } from '../recommended-settings.ts';
import { type SettingValues, valueAt } from '../settings-editor.ts';
import type { ExistingSettings } from './existing-settings.ts';
import { hasUnlimitedToken, isStarterHelper, runsStarterHelper } from './starter-files.ts';

export interface PresetOptions {
  /** Gives the site the recommended settings, and takes away the unlimited token and the starter helper. */
  readonly production: boolean;
  /** The `site` setting. An existing site must already have it. */
  readonly name: string | undefined;
}

export interface Preset {
  /** The `site` setting, unless the site leaves it out. */
  readonly name: string | undefined;
  /** The recommended settings to write. */
  readonly recommended: readonly RecommendedSetting[];
  readonly hasToken: boolean;
  /** `starter` writes the script and its setting, and `unchanged` touches neither. */
  readonly helper: 'starter' | 'unchanged' | 'removed';
  /** The paths of the starter files that the site loses. */
  readonly removedFiles: readonly string[];
}

/**
 * @param site an absolute path
 * @throws CommandError if the name differs from that of the existing site
 */
export function choosePreset(site: string, existing: ExistingSettings, options: PresetOptions): Preset {
  const name = chooseName(site, existing, options.name);
  // Only `init` creates the digest key, so it identifies a site that has lost all its settings.
  const isNew = Object.keys(existing).length === 0 && !existsSync(siteFile(site, sitePaths.digestKey));
  const hadToken = isNew || hasUnlimitedToken(site, existing);
  const settings = existing.provisioner?.editor.values;
  // A site that has lost its provisioner.yaml must not lose its guards too.
  const isProduction = options.production || (settings === undefined && !hadToken);
  if (!isProduction) {
    const helper = hadToken && usesHelperOfInit(settings) ? 'starter' : 'unchanged';
    return { name, recommended: [], hasToken: hadToken, helper, removedFiles: [] };
  }

  const helper = runsStarterHelper(site, settings?.helper) ? 'removed' : 'unchanged';
  const script = siteFile(site, sitePaths.helper);
  const isScriptUsed = helper === 'unchanged' && String(settings?.helper).includes(sitePaths.helper);
  const tokenFiles = [sitePaths.token, sitePaths.userData].map((each) => siteFile(site, each));
  return {
    name,
    recommended: settingsToAdopt(settings, hadToken),
    hasToken: false,
    helper,
    removedFiles: [
      ...(hadToken ? tokenFiles.filter((path) => existsSync(path)) : []),
      ...(!isScriptUsed && isStarterHelper(script) ? [script] : []),
    ],
  };
}

function usesHelperOfInit(settings: SettingValues | undefined): boolean {
  if (settings === undefined) return true;
  if (settings.helper === undefined || settings.empty_store === 'closed') return false;
  // The starter helper answers only once.
  return settings.helper_mode !== 'persistent';
}

/** A site that was converted earlier keeps the values that its operator has chosen since. */
function settingsToAdopt(
  settings: SettingValues | undefined,
  hadToken: boolean,
): readonly RecommendedSetting[] {
  if (settings === undefined) return recommendedSettings;
  const lacking = lackingSettings(settings);
  const wasConverted = !hadToken && settings.empty_store !== undefined;
  return wasConverted ? lacking.filter(({ setting }) => valueAt(settings, setting) === undefined) : lacking;
}

function chooseName(
  site: string,
  existing: ExistingSettings,
  wanted: string | undefined,
): string | undefined {
  const settings = (existing.provisioner ?? existing.discovery)?.editor.values;
  if (settings === undefined) return wanted;
  const current = settings.site === undefined ? undefined : String(settings.site);
  const effective = current ?? 'default';
  if (wanted === undefined || wanted === effective) return current;
  throw new CommandError(
    `cannot rename the site in ${printable(site)} from "${printable(effective)}" to "${wanted}": the name selects its store and its database schema. Nothing was changed. Leave out --name. To name only the context, use --context.`,
  );
}

// Chooses the settings and starter files for a site, from the options of `slipway init` and the site's existing files.

import { existsSync } from 'node:fs';
import { ignoreErrors } from '../../../shared/errors.ts';
import { parseHostPort } from '../../../shared/net/addresses.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { sitePaths } from '../file-table.ts';
import { type Host, parseHost } from '../hosts.ts';
import { siteFile } from '../layout.ts';
import { siteNetwork } from '../network.ts';
import { type SettingValues, valueAt } from '../settings-editor.ts';
import type { ExistingSettings } from './existing-settings.ts';
import {
  hasLostToken,
  hasUnlimitedToken,
  isStarterHelper,
  runsStarterHelper,
  unlimitedTokensIn,
} from './starter-files.ts';

export interface PresetOptions {
  readonly host: Host;
  /** Makes a production site even on loopback, and converts an existing site. */
  readonly production: boolean;
  /** The `site` setting. An existing site must already have it. */
  readonly name: string | undefined;
}

export interface Preset {
  /** The `site` setting, unless the site leaves it out. */
  readonly name: string | undefined;
  /** True if the site gets the settings of a new production site, because it is new, converted or has lost them. */
  readonly startsProduction: boolean;
  /** True if an existing site of another kind becomes a production site. */
  readonly isConversion: boolean;
  readonly hasToken: boolean;
  /** True if a conversion finds that the site has had an unlimited token, even if the file is gone. */
  readonly losesToken: boolean;
  /** `starter` writes the script and its setting, and `unchanged` touches neither. */
  readonly helper: 'starter' | 'unchanged' | 'removed';
  /** The paths of the starter files that the site loses. */
  readonly removedFiles: readonly string[];
}

/**
 * A new site is a trial only on loopback. An existing site keeps its kind, unless `production` converts it.
 *
 * @param site an absolute path
 * @throws CommandError if the name differs from that of the existing site, or a local trial would open to the network
 */
export function choosePreset(site: string, existing: ExistingSettings, options: PresetOptions): Preset {
  const name = chooseName(site, existing, options.name);
  if (options.production) return productionPreset(site, existing, name);
  const { isLoopback } = siteNetwork(options.host);
  const settings = existing.provisioner?.editor.values;
  const hadToken = hasUnlimitedToken(site, existing);
  const runsStarter = runsStarterHelper(site, settings?.helper);
  if ((hadToken || runsStarter) && !isLoopback && !servesNetwork(existing))
    throw new CommandError(
      `cannot move the local trial in ${printable(site)} to ${options.host.name}: its helper accepts every name, and its token has no limit. Nothing was changed. Add --production to convert the site, or create a new one.`,
    );

  // Only `init` creates the digest key, so it identifies a site that has lost all its settings.
  const isNew = Object.keys(existing).length === 0 && !existsSync(siteFile(site, sitePaths.digestKey));
  const hasToken = hadToken || (isNew && isLoopback);
  return {
    name,
    startsProduction: settings === undefined && !hasToken,
    isConversion: false,
    hasToken,
    losesToken: false,
    helper: hasToken && usesHelperOfInit(settings) ? 'starter' : 'unchanged',
    removedFiles: [],
  };
}

function productionPreset(site: string, existing: ExistingSettings, name: string | undefined): Preset {
  const settings = existing.provisioner?.editor.values;
  const readsProfileFiles = settings !== undefined && String(settings.publish) !== 'true';
  const hadToken = hasUnlimitedToken(site, existing);
  const losesToken = hadToken || hasLostToken(site, existing);
  const helper = runsStarterHelper(site, settings?.helper) ? 'removed' : 'unchanged';
  const isConversion = readsProfileFiles || losesToken || helper === 'removed';
  if (isConversion && settings !== undefined && valueAt(settings, 'tls.mode') === 'insecure')
    throw new CommandError(
      `cannot convert the site in ${printable(site)}: node keys need TLS, and tls.mode is insecure. Nothing was changed. First turn on TLS for the services and the nodes.`,
    );
  const script = siteFile(site, sitePaths.helper);
  const isScriptUsed = helper === 'unchanged' && String(settings?.helper).includes(sitePaths.helper);
  const tokenFiles = [sitePaths.token, sitePaths.userData].map((each) => siteFile(site, each));
  const hasTrialToken = (path: string) =>
    hadToken ? existsSync(path) : unlimitedTokensIn([path]).length > 0;
  return {
    name,
    startsProduction: isConversion || settings === undefined,
    isConversion,
    hasToken: false,
    losesToken,
    helper,
    removedFiles: [
      ...(isConversion ? tokenFiles.filter(hasTrialToken) : []),
      ...(!isScriptUsed && isStarterHelper(script) ? [script] : []),
    ],
  };
}

/** Returns true if the settings show that `init` was last given a host that other machines can reach. */
function servesNetwork({ provisioner, agent }: ExistingSettings): boolean {
  const addresses = provisioner?.editor.values.node_discovery ?? agent?.editor.values.discovery ?? [];
  return [addresses].flat().some((address) => {
    const host = ignoreErrors(() => parseHost(parseHostPort(String(address)).host));
    return host !== undefined && !siteNetwork(host).isLoopback;
  });
}

function usesHelperOfInit(settings: SettingValues | undefined): boolean {
  if (settings === undefined) return true;
  // The starter helper answers only once.
  return settings.helper !== undefined && settings.helper_mode !== 'persistent';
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

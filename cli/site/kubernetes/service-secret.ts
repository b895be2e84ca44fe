// Builds a service's Secret: its settings, rewritten for the pod, and the site's files that they name.

import { existsSync, statSync } from 'node:fs';
import { basename, join, relative, resolve } from 'node:path';
import { stringify } from 'yaml';
import { readConfigFile } from '../../../shared/config/config-file.ts';
import { resolvePaths } from '../../../shared/config/paths.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { type Service, siteFiles, sitePaths } from '../file-table.ts';
import { systemDirectory } from '../layout.ts';
import { settingsSchemas } from '../settings.ts';
import { SettingsFile } from '../settings-file.ts';
import { SecretContent } from './secret-content.ts';

/** A pod does not use these paths. */
const unusedSettings = ['data_dir', 'logfile', 'profiles'];

/** @throws CommandError, ConfigError */
export function serviceSecret(
  site: string,
  service: Service,
  warn: (message: string) => void,
): SecretContent {
  const own = siteFiles.filter(({ reader }) => reader === service);
  const secret = new SecretContent(
    site,
    own.map(({ path }) => path),
  );
  const mount = (path: string, setting: string): string => {
    if (unusedSettings.includes(setting)) return path;
    if (!isWithin(path, site)) {
      warn(
        `${setting}: ${path} is outside the site, so the image or ${service}.extraVolumes must provide it`,
      );
      return path;
    }
    if (setting === 'secrets_dir') return join(systemDirectory, 'secrets');
    // A key depends only on the path, because a running pod keeps the paths of its old settings.
    const key = relative(site, path).replace(/[^\w.-]/g, '_');
    if (setting !== 'expiry_files' || existsSync(path)) secret.add(key, path);
    return join(systemDirectory, service, key);
  };

  const path = join(site, sitePaths[service]);
  const { settings } = readConfigFile({ path, namedBy: undefined });
  const context = { folder: site, env: process.env, warn, mapPath: mount };
  const mounted = resolvePaths(settings, settingsSchemas[service], context);
  const file = new SettingsFile(service, stringify(mounted), systemDirectory, 'flat');
  file.useContainer();
  const isPath = (word: string) =>
    word.startsWith('/') || ignoreErrors(() => statSync(join(site, word)).isFile());
  file.moveHelper((word) => (isPath(word) ? mount(resolve(site, word), 'helper') : word));
  secret.add(sitePaths[service], path, String(file));

  // No setting names the approvals. The provisioner looks for them beside the CAs' keys.
  const approvals = own.filter((each) => each.isFromRotation).map((each) => join(site, each.path));
  for (const approval of approvals.filter(existsSync)) secret.add(basename(approval), approval);
  return secret;
}

// Builds all the Secrets that the Helm chart mounts, after checking that the site can run from them.

import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { loadDiscoveryConfig } from '../../../services/discovery/config.ts';
import { loadSettingsOnly, pendingRestoreFolder } from '../../../services/provisioner/config.ts';
import { CommandError } from '../../command-error.ts';
import { sitePaths } from '../file-table.ts';
import { isOnKubernetes } from '../layout.ts';
import { profileSecrets } from './profile-secrets.ts';
import { SecretContent } from './secret-content.ts';
import { serviceSecret } from './service-secret.ts';

const dashboardFiles = [
  sitePaths.siteCa,
  sitePaths.viewerCert,
  sitePaths.viewerKey,
  sitePaths.dashboardToken,
];

const storeNotLoaded = `the Secrets do not hold the store in ${pendingRestoreFolder}, so the provisioner does not start. With restore=true, run "slipway kubernetes load-store". Then delete that directory, and apply the Secrets again`;

/** Returns the Secrets by the part of their names that follows the release. @throws CommandError, ConfigError */
export function siteSecrets(site: string, warn: (message: string) => void): Map<string, SecretContent> {
  checkSite(site);
  const provisioner = serviceSecret(site, 'provisioner', warn);
  const pending = join(site, pendingRestoreFolder);
  if (existsSync(pending)) {
    warn(storeNotLoaded);
    // The chart's init container prints this key, and fails while it exists.
    provisioner.add('store-not-loaded', pending, `${storeNotLoaded}\n`);
  }
  return new Map([
    ['discovery', serviceSecret(site, 'discovery', warn)],
    ['provisioner', provisioner],
    ['dashboard', dashboardSecret(site, warn)],
    ...profileSecrets(site, warn),
  ]);
}

/** A running pod would fail on invalid settings only at its next start, which may be much later. */
function checkSite(site: string): void {
  if (!isOnKubernetes(site))
    throw new CommandError(
      `${site} is not a site for Kubernetes. Create one with "slipway init --kubernetes", or move this one with "slipway backup" and "slipway restore --kubernetes".`,
    );
  loadDiscoveryConfig({ file: join(site, sitePaths.discovery), env: {} });
  const file = join(site, sitePaths.provisioner);
  const { publish, cluster } = loadSettingsOnly({ file, env: {} });
  if (!publish)
    throw new CommandError(
      `${file} lacks "publish: true", and pods receive profiles only through "slipway apply". See "Switch a site" in docs/reference/profiles.md.`,
    );
  if ((cluster.url ?? cluster.url_file) !== undefined)
    throw new CommandError(
      `${file} names a database, but the chart chooses the store. Remove cluster.url or cluster.url_file, and set postgres.secret in ${sitePaths.helmValues}.`,
    );
}

/** The dashboard is optional, so a site may lack its files. */
function dashboardSecret(site: string, warn: (message: string) => void): SecretContent {
  const secret = new SecretContent(site, dashboardFiles);
  for (const path of dashboardFiles.map((name) => join(site, name))) {
    if (existsSync(path)) secret.add(basename(path), path);
    else warn(`the dashboard cannot run without ${path}`);
  }
  return secret;
}

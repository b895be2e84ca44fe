// Builds all the Secrets that the Helm chart mounts, after checking that the site can run from them.

import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { loadDiscoveryConfig } from '../../../services/discovery/config.js';
import { loadSettingsOnly, pendingRestoreFolder } from '../../../services/provisioner/config.js';
import { CommandError } from '../../command-error.js';
import { services, sitePaths } from '../file-table.js';
import { isOnKubernetes } from '../layout.js';
import { profileSecrets } from './profile-secrets.js';
import { SecretContent } from './secret-content.js';
import { serviceSecret } from './service-secret.js';

const dashboardFiles = [
  sitePaths.siteCa,
  sitePaths.viewerCert,
  sitePaths.viewerKey,
  sitePaths.dashboardToken,
];

/** Returns the Secrets by the part of their names that follows the release. @throws CommandError, ConfigError */
export function siteSecrets(site: string, warn: (message: string) => void): Map<string, SecretContent> {
  checkSite(site);
  if (existsSync(join(site, pendingRestoreFolder)))
    warn(
      `the Secrets do not hold the store in ${pendingRestoreFolder}. Keep the chart at restore=true until "slipway kubernetes load-store" has loaded it, and then delete that directory`,
    );
  return new Map([
    ...services.map((service) => [service, serviceSecret(site, service, warn)] as const),
    ['dashboard', dashboardSecret(site, warn)],
    ...profileSecrets(site, warn),
  ]);
}

/** A running pod would fail on invalid settings only at its next start, which may be much later. */
function checkSite(site: string): void {
  if (!isOnKubernetes(site))
    throw new CommandError(
      `${site} is not a site for Kubernetes, which has a ${sitePaths.helmValues}. Create one with "slipway init --kubernetes", or move this one with "slipway backup" and "slipway restore --kubernetes".`,
    );
  loadDiscoveryConfig({ file: join(site, sitePaths.discovery), env: {} });
  const file = join(site, sitePaths.provisioner);
  const { publish, cluster } = loadSettingsOnly({ file, env: {} });
  if (!publish)
    throw new CommandError(
      `${file} lacks "publish: true", and pods receive profiles only through "slipway apply". See "Switch a site" in docs/guides/publish-profiles.md.`,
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

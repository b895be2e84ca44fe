// Chooses and creates the secrets_dir of a site that publishes its profiles.

import { lstatSync, mkdirSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { isWithin } from '../../shared/model/file-rules.ts';
import { CommandError } from '../command-error.ts';
import { copyOwner } from '../files/write.ts';
import { sitePaths } from './file-table.ts';
import { type SiteLayout, siteFile } from './layout.ts';
import { isPublishing } from './settings.ts';
import { findSecretsDirectory, holdsSiteFiles } from './used-files.ts';

/** The secrets_dir of a new site, beside the provisioner's settings. */
const defaultSecretsDir = 'secrets';

/**
 * Returns the `secrets_dir` for `slipway init` to write, or undefined if the site is to read its profiles from files. An
 * existing site keeps the directory that its settings or its profiles name.
 *
 * @param isRequested true for `--publish`
 * @throws CommandError if that directory also holds the site's own files
 */
export async function chooseSecretsDir(
  directory: string,
  layout: SiteLayout,
  isRequested: boolean,
): Promise<string | undefined> {
  const site = resolve(directory);
  if (!isRequested && !isPublishing(site)) return undefined;
  const path = await findSecretsDirectory(site);
  if (path === undefined) return defaultSecretsDir;
  if (holdsSiteFiles(site, path))
    throw new CommandError(
      `cannot publish with ${path} as secrets_dir: it holds the site's own files, which a revision could then send to nodes. Move the secrets to a directory of their own, and set secrets_dir to it. Nothing was changed.`,
    );
  return isWithin(path, site) ? relative(dirname(siteFile(site, sitePaths.provisioner, layout)), path) : path;
}

/** Creates a publishing site's secrets_dir, unless it is outside the site, where it may be a mount. */
export async function createSecretsDirectory(site: string): Promise<void> {
  const path = isPublishing(site) ? await findSecretsDirectory(site) : undefined;
  if (path === undefined || !isWithin(path, site) || lstatSync(path, { throwIfNoEntry: false })) return;
  mkdirSync(dirname(path), { recursive: true });
  mkdirSync(path, { mode: 0o700 });
  copyOwner(siteFile(site, sitePaths.signingKey), path);
}

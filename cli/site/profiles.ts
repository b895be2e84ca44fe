// Locates and checks profiles in the context of the site that contains them, if there is one. The services' schemas are
// loaded on demand, because profiles are often checked without a site.

import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { ProfileFiles, readBounded } from '../../services/provisioner/offline/profiles.ts';
import type { UnreadableFile } from './access/check.ts';
import { sitePaths } from './file-table.ts';
import { enclosingSite, hostPathOf, siteFile } from './layout.ts';

/** Returns profiles.yaml if the working directory has it, or else the profiles file of the site around that directory. */
export async function defaultProfilesFile(): Promise<string> {
  const site = enclosingSite(process.cwd());
  if (site === undefined || existsSync(sitePaths.profiles)) return sitePaths.profiles;
  const starter = siteFile(site, sitePaths.profiles);
  return (await profilesOf(site)) ?? (existsSync(starter) ? starter : sitePaths.profiles);
}

/** Returns the files of a set. In a compose site, they may have the container's absolute paths. */
export function profileFilesAt(file: string): ProfileFiles {
  const site = enclosingSite(dirname(resolve(file)));
  if (site === undefined) return new ProfileFiles(file);
  return new ProfileFiles(file, readBounded, (path) => hostPathOf(site, path));
}

/** Returns the files of the set that the provisioner cannot read, if `file` is the profiles file of a site. */
export async function findUnreadableProfileFiles(file: string): Promise<UnreadableFile[]> {
  const path = resolve(file);
  const site = enclosingSite(dirname(path)) ?? enclosingSite(process.cwd());
  if (site === undefined || path !== (await profilesOf(site))) return [];
  const { findUnreadable } = await import('./access/check.ts');
  return (await findUnreadable(site, 'provisioner')).filter(({ setting }) => setting === 'profiles');
}

/** Returns true if the file is in the directory of a site that publishes its profiles. */
export async function isInPublishingSite(file: string): Promise<boolean> {
  const site = enclosingSite(dirname(resolve(file)));
  if (site === undefined) return false;
  const { isPublishing } = await import('./settings.ts');
  return isPublishing(site);
}

async function profilesOf(site: string): Promise<string | undefined> {
  const { readSettings } = await import('./settings.ts');
  const path = readSettings(site, 'provisioner').get('profiles');
  return path === undefined ? undefined : hostPathOf(site, path);
}

// Locates a site's files. A compose site sorts them into one directory for each mount, so that a container sees only
// its own keys. Mounts of single files would not show a file that was replaced.

import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { caStatementsFile, sitePaths } from './layout.js';

export type SiteLayout = 'flat' | 'compose';

export const composeFile = 'docker-compose.yml';

/** Holds the copies of files that a command has replaced. */
export const replacedDirectory = 'replaced';

/** The directories of a compose site. Both containers mount `public`. */
export const mounts = ['public', 'discovery', 'provisioner'] as const;

export type Mount = (typeof mounts)[number];

/** The files whose place differs from the default of {@link placeOf}. */
export const mountedFiles: Readonly<Record<Mount, readonly string[]>> = {
  public: [
    'certs/ca.pem',
    'certs/operator.pem',
    'certs/viewer.pem',
    sitePaths.publicKey,
    sitePaths.revokedTokens,
    caStatementsFile,
  ],
  discovery: [sitePaths.discovery, 'certs/discovery.pem', 'certs/discovery-key.pem'],
  provisioner: ['certs/provisioner.pem', 'certs/provisioner-key.pem'],
};

const unmounted: readonly string[] = [
  sitePaths.certificates,
  sitePaths.agent,
  sitePaths.userData,
  composeFile,
  replacedDirectory,
];

/** A directory that has no site yet counts as flat. */
export function layoutOf(directory: string): SiteLayout {
  const has = (name: string) => existsSync(join(directory, name));
  return mounts.every(has) && !has(sitePaths.provisioner) ? 'compose' : 'flat';
}

/**
 * Returns a file's path relative to the site. By default, no container mounts a file in certs/, and other files belong
 * to the provisioner.
 *
 * @param name the file's path in a flat site, such as `certs/ca.pem`
 */
export function placeOf(name: string, layout: SiteLayout): string {
  if (layout === 'flat') return name;
  const mount = mounts.find((each) => mountedFiles[each].includes(name));
  if (mount !== undefined) return join(mount, basename(name));
  return unmounted.includes(name.split('/')[0] ?? '') ? name : join('provisioner', name);
}

/** Returns the path of a site's file. @param name as for {@link placeOf} */
export function siteFile(directory: string, name: string, layout: SiteLayout = layoutOf(directory)): string {
  return join(directory, placeOf(name, layout));
}

/** Returns true if the directory has a provisioner's settings, in either layout. */
export function isSite(directory: string): boolean {
  return existsSync(siteFile(directory, sitePaths.provisioner));
}

// Locates a site's files. A compose site sorts them into one directory for each mount, so that a container sees only
// its own keys. Mounts of single files would not show a file that was replaced.

import { existsSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { isWithin } from '../../shared/model/file-rules.ts';
import { siteDirectories, siteFiles, sitePaths } from './file-table.ts';

export type SiteLayout = 'flat' | 'compose';

/** The directories of a compose site. Both containers mount `public`. */
export const mounts = ['public', 'discovery', 'provisioner'] as const;

/** A directory that has no site yet counts as flat. */
export function layoutOf(directory: string): SiteLayout {
  const has = (name: string) => existsSync(join(directory, name));
  return mounts.every(has) && !has(sitePaths.provisioner) ? 'compose' : 'flat';
}

/**
 * Returns a file's path relative to the site. A file that is not in the table belongs to the provisioner, unless it is in
 * one of the {@link siteDirectories}.
 *
 * @param name the file's path in a flat site, such as `certs/ca.pem`
 */
export function placeOf(name: string, layout: SiteLayout): string {
  if (layout === 'flat') return name;
  const reader = siteFiles.find(({ path }) => path === name)?.reader;
  if (reader === 'host') return name;
  if (reader !== undefined) return join(reader === 'both' ? 'public' : reader, basename(name));
  const isUnmounted = Object.values(siteDirectories).some((directory) => directory === name.split('/')[0]);
  return isUnmounted ? name : join('provisioner', name);
}

/** Returns the path of a site's file. @param name as for {@link placeOf} */
export function siteFile(directory: string, name: string, layout: SiteLayout = layoutOf(directory)): string {
  return join(directory, placeOf(name, layout));
}

/** Returns true if the directory has a provisioner's settings, in either layout. */
export function isSite(directory: string): boolean {
  return existsSync(siteFile(directory, sitePaths.provisioner));
}

/** Returns true if the site's services run from the Helm chart, so that neither they nor the store are on this host. */
export function isOnKubernetes(directory: string): boolean {
  return layoutOf(directory) === 'flat' && existsSync(join(directory, sitePaths.kubernetesMarker));
}

/** The directory from which the systemd units and the containers read their settings. */
export const systemDirectory = '/etc/slipway';

/** The prefix of the commands' temporary directories. */
export const stagingPrefix = '.slipway-staging-';

/** Returns the site that contains an absolute path, if there is one. */
export function enclosingSite(path: string): string | undefined {
  const parent = dirname(path);
  // The provisioner's directory in a compose site looks like a flat site.
  if (layoutOf(parent) === 'compose') return parent;
  if (isSite(path)) return path;
  return parent === path ? undefined : enclosingSite(parent);
}

/** Returns the host's path for a path as the site's services name it. They differ only in a container's mounts. */
export function hostPathOf(site: string, path: string): string {
  const isMounted =
    layoutOf(site) === 'compose' && mounts.some((mount) => isWithin(path, join(systemDirectory, mount)));
  return isMounted ? join(site, relative(systemDirectory, path)) : path;
}

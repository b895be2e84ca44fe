// Records which services can read a site's files, and gives them that access in a new or restored site.

import { chmodSync, chownSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { type Service, services } from '../file-table.ts';
import { isWithheld, listSecrets, usedFiles } from '../used-files.ts';
import { canActAs, type Permission } from './probe.ts';
import { type NeededFile, ServiceAccess } from './service-access.ts';
import { type ServiceUser, serviceUser } from './service-user.ts';

/** The services that can read each entry, by its path relative to the site. An entry is missing if they are unknown. */
export type Readers = ReadonlyMap<string, readonly Service[]>;

/** Returns an empty map unless the services' users are known and this process is root. */
export function findReaders(site: string, names: readonly string[]): Readers {
  const entries = names.map((name) => ({ name, path: join(site, name), readers: [] as Service[] }));
  for (const service of services) {
    const access = ServiceAccess.of(site, service);
    // A service that runs as root can read every key, which must not carry over to another user.
    if (access === undefined || access.user.uid === 0 || !canActAs(access.user)) return new Map();
    const denied = access.findDenied(entries);
    for (const entry of entries)
      if (access.sees(entry.path) && !denied.has(entry)) entry.readers.push(service);
  }
  return new Map(entries.map(({ name, readers }) => [name, readers]));
}

/**
 * Lets each service read the files that its settings and profiles name, and those that `readers` lists for it. It changes
 * only the site's entries whose permissions deny access, and does nothing unless this process is root.
 */
export async function grantAccess(site: string, readers: Readers): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const realSite = realpathSync(site);
  for (const service of services) {
    const access = ServiceAccess.of(site, service);
    if (access === undefined) continue;
    const other = serviceUser(site, service === 'discovery' ? 'provisioner' : 'discovery');
    const listed = [...readers].filter(([, each]) => each.includes(service));
    let files = [
      ...(await namedFiles(site, service)),
      ...listed.map(([name]) => ({ path: join(site, name) })),
    ];
    // A closed directory hides the permissions below it, so each round opens one more level.
    const tried = new Set<string>();
    while (files.length > 0) {
      const denied = [...access.findDenied(files)].filter(
        ([, { path }]) => isWithin(path, realSite) && !tried.has(path),
      );
      for (const [, permission] of denied) {
        grant(permission, access.user, other);
        tried.add(permission.path);
      }
      files = denied.map(([file]) => file);
    }
  }
}

/** Includes the unused files of secrets_dir. */
async function namedFiles(site: string, service: Service): Promise<NeededFile[]> {
  const { files, secretsDirectory } = await usedFiles(site, service);
  const secrets = secretsDirectory === undefined ? [] : listSecrets(secretsDirectory);
  return [...files, ...secrets.map((path) => ({ path, setting: 'profiles' }))].filter(
    (file) => !isWithheld(site, file),
  );
}

/** Uses the entry's group if its mode was meant for one, or if the other service is the owner. Otherwise changes the owner. */
function grant({ path, bits }: Permission, user: ServiceUser, other: ServiceUser | undefined): void {
  const { uid, gid, mode } = statSync(path);
  const isForGroup = (gid === 0 || gid === user.gid) && ((mode >> 3) & bits) === bits;
  if (uid !== user.uid && (isForGroup || uid === other?.uid)) {
    chownSync(path, uid, user.gid);
    chmodSync(path, (mode & 0o777) | (bits << 3));
  } else {
    chownSync(path, user.uid, gid);
    chmodSync(path, (mode & 0o777) | (bits << 6));
  }
}

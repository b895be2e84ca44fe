// Finds the user that a site's service runs as.

import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { ignoreErrors } from '../../../shared/errors.ts';
import { readCompose } from '../compose-file.ts';
import type { Service } from '../file-table.ts';
import { layoutOf, systemDirectory } from '../layout.ts';

export interface ServiceUser {
  /** A name or a number, for messages and for chown. */
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

/** The ID of the group `node` in the images. */
const nodeGroup = 1000;

/** Returns the name of a service's systemd unit, and of the user that `--systemd` creates for it. */
export function unitName(service: Service): string {
  return `slipway-${service}`;
}

/** Returns the path at which `--systemd` installs a service's unit. */
export function unitPath(service: Service): string {
  return `/etc/systemd/system/${unitName(service)}.service`;
}

/** Returns undefined if neither a compose file nor a systemd unit names a user that this host can identify. */
export function serviceUser(site: string, service: Service): ServiceUser | undefined {
  if (layoutOf(site) === 'compose') return containerUser(site, service);
  const isSystemSite = ignoreErrors(() => realpathSync(site) === realpathSync(systemDirectory));
  return isSystemSite && existsSync(unitPath(service)) ? unitUser(service) : undefined;
}

function containerUser(site: string, service: Service): ServiceUser | undefined {
  const container = ignoreErrors(() => readCompose(site))?.toJS()?.services?.[service];
  const [, uid, gid = '0'] = /^(\d+)(?::(\d+))?$/.exec(String(container?.user)) ?? [];
  if (uid === undefined) return undefined;
  const groups = [container.group_add ?? []]
    .flat()
    .map((group) => (group === 'node' ? nodeGroup : Number(group)));
  return { name: uid, uid: Number(uid), gid: Number(gid), groups: groups.filter(Number.isInteger) };
}

function unitUser(service: Service): ServiceUser | undefined {
  // A drop-in can change the unit's user and groups.
  const property = (name: string) =>
    wordsFrom('systemctl', 'show', '--value', `--property=${name}`, unitName(service));
  const [name = unitName(service)] = property('User');
  const [uid] = wordsFrom('id', '-u', '--', name).map(Number);
  const [gid, ...groups] = wordsFrom('id', '-G', '--', name).map(Number);
  if (uid === undefined || gid === undefined) return undefined;
  for (const group of property('Group,SupplementaryGroups'))
    for (const entry of wordsFrom('getent', 'group', group)) groups.push(Number(entry.split(':')[2]));
  return { name, uid, gid, groups };
}

/** Returns the words that a program prints, or none if it fails. */
function wordsFrom(program: string, ...args: readonly string[]): string[] {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8', timeout: 10_000 });
  return status === 0 ? (stdout.match(/\S+/g) ?? []) : [];
}

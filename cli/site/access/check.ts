// Describes the files that a service needs and cannot read, each with its remedy.

import { constants, existsSync, readdirSync, statSync } from 'node:fs';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { readCompose } from '../compose-file.ts';
import type { Service } from '../file-table.ts';
import { services } from '../file-table.ts';
import { layoutOf, systemDirectory } from '../layout.ts';
import { type UsedFile, usedFiles } from '../used-files.ts';
import type { Permission } from './probe.ts';
import { ServiceAccess } from './service-access.ts';
import { type ServiceUser, serviceUser } from './service-user.ts';

export interface UnreadableFile {
  /** As in {@link UsedFile}. */
  readonly setting: string;
  readonly isInSecretsDir: boolean;
  /** False if the service starts without the file, or if its image may have it. */
  readonly preventsStart: boolean;
  readonly message: string;
}

const optionalSettings = ['helper', 'expiry_files', 'secrets_dir'];

/** Returns nothing if the service's user is unknown. It leaves missing files to the service's own check. */
export async function findUnreadable(site: string, service: Service): Promise<UnreadableFile[]> {
  const access = ServiceAccess.of(site, service);
  if (access === undefined) return [];
  const { files } = await usedFiles(site, service);
  const denied = access.findDenied(files);
  const checksMounts = layoutOf(site) === 'compose' && !hasOtherMounts(site, service);
  const owners = services.map((each) => serviceUser(site, each)?.uid);
  return files.flatMap((file) => {
    const permission = denied.get(file);
    let cause: string | undefined;
    if (permission !== undefined) cause = describeDenial(permission, access.user, owners);
    else if (checksMounts) cause = whyUnmounted(file, site, service, access);
    if (cause === undefined) return [];
    return {
      setting: file.setting,
      isInSecretsDir: file.isInSecretsDir === true,
      preventsStart:
        !optionalSettings.includes(file.setting) && (permission !== undefined || isWithin(file.path, site)),
      message: `the ${service} service cannot ${file.isProgram ? 'run' : 'read'} ${file.path}: ${cause}`,
    };
  });
}

/** @param serviceUids a file must not be taken from one of these users */
function describeDenial(
  { path, bits }: Permission,
  user: ServiceUser,
  serviceUids: readonly (number | undefined)[],
): string {
  const { uid, mode } = statSync(path);
  const name = quoteWord(path);
  const letters = bits === constants.R_OK ? 'r' : 'rx';
  const object =
    bits === constants.X_OK ? 'for one of its directories, and possibly not for the file' : 'for it';
  const cause = `user ${user.name} has no permission ${object}`;
  if (uid !== user.uid && serviceUids.includes(uid))
    return `${cause}; run: chgrp ${user.gid} ${name} && chmod g+${letters} ${name}`;
  const commands: string[] = [];
  if (uid !== user.uid) commands.push(`chown ${user.name} ${name}`);
  if (((mode >> 6) & bits) !== bits) commands.push(`chmod u+${letters} ${name}`);
  return commands.length === 0 ? cause : `${cause}; run: ${commands.join(' && ')}`;
}

function whyUnmounted(
  { path, servicePath, isProgram }: UsedFile,
  site: string,
  service: Service,
  access: ServiceAccess,
): string | undefined {
  if (!existsSync(path)) return undefined;
  if (!isWithin(path, site))
    return isProgram
      ? undefined
      : `it is outside the site; unless the image has that file, move it to ${service}/ and correct its path`;
  if (!access.sees(path))
    return `its container does not mount that file; move it to ${service}/, and correct its path`;
  if (!isWithin(servicePath, systemDirectory))
    return `its container has the site at ${systemDirectory}; use a path below that, or a relative one`;
  return undefined;
}

/** Returns true if the operator may have added a mount, in which case the container's files are unknown. */
function hasOtherMounts(site: string, service: Service): boolean {
  if (readdirSync(site).some((name) => /compose\.override\.ya?ml$/.test(name))) return true;
  const volumes: unknown[] = [readCompose(site)?.toJS().services[service].volumes].flat();
  return volumes.some(
    (volume) => !['./public', `./${service}`, 'data'].includes(String(volume).split(':')[0] ?? ''),
  );
}

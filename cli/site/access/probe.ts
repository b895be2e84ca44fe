// Tests whether another user has a permission on a file.

import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { relative } from 'node:path';
import type { ServiceUser } from './service-user.ts';

export interface Permission {
  /** Absolute, and without symbolic links. */
  readonly path: string;
  /** R_OK, X_OK or both. */
  readonly bits: number;
}

/** The child changes its user itself, because that user may not be able to run this Node.js or reach the directory. */
const probeScript = `
const fs = require('node:fs');
const { user, requests } = JSON.parse(fs.readFileSync(0, 'utf8'));
process.setgroups(user.groups);
process.setgid(user.gid);
process.setuid(user.uid);
const answers = requests.map(({ path, bits }) => {
  try {
    fs.accessSync(path, bits);
    return 'y';
  } catch {
    return 'n';
  }
});
process.stdout.write(answers.join(''));
`;

/**
 * Returns the permissions that the user lacks. For root, the kernel decides, so ACLs count. For other callers, it returns
 * only those that a file's mode rules out.
 *
 * @param top a directory that contains all the paths. The permissions of its parents do not count.
 */
export function deniedPermissions(
  user: ServiceUser,
  top: string,
  permissions: readonly Permission[],
): Permission[] {
  return askKernel(user, top, permissions) ?? permissions.filter((each) => isDeniedByMode(user, each));
}

/** Returns true if {@link deniedPermissions} is exact for this user. */
export function canActAs(user: ServiceUser): boolean {
  return askKernel(user, '/', []) !== undefined;
}

function askKernel(
  user: ServiceUser,
  top: string,
  permissions: readonly Permission[],
): Permission[] | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  const requests = permissions.map(({ path, bits }) => ({ path: relative(top, path) || '.', bits }));
  const { status, stdout } = spawnSync(process.execPath, ['--eval', probeScript], {
    cwd: top,
    env: {},
    input: JSON.stringify({ user, requests }),
    encoding: 'utf8',
    timeout: 60_000,
  });
  // In a user namespace, root may be unable to become the user.
  return status === 0 ? permissions.filter((_, index) => stdout[index] !== 'y') : undefined;
}

function isDeniedByMode(user: ServiceUser, { path, bits }: Permission): boolean {
  const { uid, mode } = statSync(path);
  // The group's bits are the most that an ACL can grant.
  const granted = uid === user.uid ? mode >> 6 : (mode >> 3) | mode;
  return user.uid !== 0 && (granted & bits) !== bits;
}

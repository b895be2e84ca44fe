// Detects a container whose runtime gives it new names and IDs whenever it is recreated.

import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';

/** The kernel gives its initial namespaces fixed numbers. */
const initialNamespaces = { pid: 'pid:[4026531836]', uts: 'uts:[4026531838]' };

/** systemd's names for the runtimes that recreate a container from its image. */
const imageRuntimes = ['docker', 'podman', 'oci'];

/**
 * Returns false for a system container, such as LXC's, which has a disk that is cloned like a machine's.
 * `/.dockerenv` is no evidence, because it stays in a machine's image that was built with Docker.
 */
export function isInContainer(root = '/'): boolean {
  if (existsSync(join(root, 'run/.containerenv'))) return true;
  if (existsSync(join(root, 'run/systemd/system'))) {
    const runtime = ignoreErrors(() => readFileSync(join(root, 'run/systemd/container'), 'utf8')) ?? '';
    return imageRuntimes.includes(runtime.trim());
  }
  return Object.entries(initialNamespaces).some(([type, initial]) => {
    const own = ignoreErrors(() => readlinkSync(join(root, 'proc/self/ns', type)));
    return own !== undefined && own !== initial;
  });
}

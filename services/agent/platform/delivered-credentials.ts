// Finds and removes the credentials among the files that Slipway has installed, for a disk that another node will use.

import { readFileSync, unlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { seedFile, serverTokenFile } from '../../../shared/agent/state/layout.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { syncDirectory, withPinnedParent, withRegularFile } from '../../../shared/files/safe-fs.ts';
import { maxFileBytes } from '../../../shared/files/text-file.ts';
import type { Journal } from './journal.ts';
import { restorableOriginals, restoreOriginal } from './originals.ts';
import { canonicalPath, lstatIfExists } from './paths.ts';
import { Targets } from './targets.ts';
import { type Directories, WritePolicy } from './write-policy.ts';

const certificateName = /^(?:cert|certificate|csr)\.pem$|-cert\.pub$/;

/**
 * Removes the server token and seed, each file with a private key or a secret, and each file that Slipway created and
 * that is a certificate or is not world-readable. Other files that Slipway only replaced stay, because the machine may
 * need them. A file with a secret is replaced by the machine's original, if one was kept. Without one, a helper's private
 * file stays if it has replaced another, because it can be a file such as /etc/sudoers.
 * Paths that the agent may not write stay too: after a copy to other directories, they are the original's.
 *
 * @param onUnrestored receives the error if a helper's private file stays because its original cannot be restored
 * @returns the removed or restored paths, and those that were already missing: a crash may have interrupted an earlier call
 * @throws file system errors
 */
export function removeDeliveredCredentials(
  journal: Journal,
  directories: Directories,
  onUnrestored: (error: unknown) => void,
): string[] {
  const policy = new WritePolicy(directories);
  const standard = [serverTokenFile, seedFile].map((name) =>
    join(canonicalPath(directories.config_dir), name),
  );
  const created = new Set(journal.created);
  const originals = restorableOriginals(journal, directories.state_dir, new Targets(policy, journal, []));
  const originalOf = (path: string) =>
    journal.secret_paths?.includes(path) || journal.private_paths?.includes(path)
      ? originals.find((each) => each.path === path)
      : undefined;
  const isCredential = (path: string, pinned: string) =>
    standard.includes(path) ||
    journal.secret_paths?.includes(path) ||
    (journal.private_paths?.includes(path) && created.has(path)) ||
    withRegularFile(pinned, (descriptor, { mode, size }) => {
      if (created.has(path) && ((mode & 0o004) === 0 || certificateName.test(basename(path)))) return true;
      return size <= maxFileBytes.tls && readFileSync(descriptor).includes('PRIVATE KEY-----');
    });
  const present = standard.filter((path) => lstatIfExists(path) !== undefined);
  return [...new Set([...created, ...(journal.replaced ?? []), ...present])].filter((path) => {
    if (!policy.allows(path)) return false;
    const stats = lstatIfExists(path);
    if (stats?.isFile() !== true) return stats === undefined;
    const isRemoved = withPinnedParent(path, (pinned) => {
      const original = originalOf(path);
      const mustGo = isCredential(path, pinned);
      try {
        if (original && restoreOriginal(original, pinned, directories.state_dir)) return true;
      } catch (error) {
        if (!mustGo) onUnrestored(error);
      }
      if (!mustGo) return false;
      unlinkSync(pinned);
      return true;
    });
    if (isRemoved) syncDirectory(dirname(path));
    return isRemoved;
  });
}

/** Adds installed files to the journal's list. A stored journal without `replaced` lists only the created files. */
export function withInstalled(journal: Journal, files: readonly { readonly path: string }[]): Journal {
  const created = new Set(journal.created);
  const all = new Set([...(journal.replaced ?? []), ...files.map(({ path }) => path)]);
  // A path that cannot be inspected stays listed.
  const isFile = (path: string) => ignoreErrors(() => lstatIfExists(path)?.isFile() === true) ?? true;
  const replaced = [...all].filter((path) => !created.has(path) && isFile(path));
  return { ...journal, replaced: replaced.length === 0 ? undefined : replaced };
}

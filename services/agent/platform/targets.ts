// Checks whether a file or directory can be installed at a path, given what is on the disk now.
//
// A target must be absent, or be a regular file that is not a mount point, immutable or append-only. An entry of the
// other kind makes way only if Slipway created it and everything in it. For example, a delivered file `conf` can become
// the directory `conf/`, and that can become a file again unless a daemon has written to it.
//
// In a shared directory, another user could create the target first to receive its content. An entry there is "planted"
// unless it belongs to root, the agent's user, the directory's owner or the configured owner. A profile's configuration
// also trusts the owner that Slipway gave the entry earlier. A planted file is replaced as if it were new, and a path
// through a planted directory is refused.

import { closeSync, constants, lstatSync, openSync, readdirSync, readFileSync, type Stats } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { DirectoryPlan } from '../../../shared/agent/state/files.ts';
import { errorCode } from '../../../shared/errors.ts';
import type { Journal } from './journal.ts';
import { findDirectoryProblem, lstatIfExists, nearestExisting } from './paths.ts';
import type { WritePolicy } from './write-policy.ts';

/** A path without symbolic links, and the owner that the configuration names for it. */
type Target = Pick<DirectoryPlan, 'path' | 'uid'>;

/** Reads the mounts when it is constructed, so an instance should serve one operation. */
export class Targets {
  readonly policy: WritePolicy;
  readonly #createdFiles: ReadonlySet<string>;
  readonly #createdDirectories: ReadonlySet<string>;
  readonly #declared: readonly Target[];
  readonly #assignedOwners = new Map<string, number>();
  readonly #mountPoints = readMountPoints();

  /**
   * @param declared the directories of the configuration
   * @param resetsAttributes true if the configuration resets or replaces each owner that Slipway has set
   */
  constructor(policy: WritePolicy, journal: Journal, declared: readonly Target[], resetsAttributes = false) {
    this.policy = policy;
    this.#createdFiles = new Set(journal.created);
    this.#createdDirectories = new Set(journal.created_directories);
    this.#declared = declared;
    for (const { path, attribute, value, earlier } of resetsAttributes ? (journal.overrides ?? []) : [])
      if (attribute === 'owner' && earlier !== 'UNKNOWN') this.#assignedOwners.set(resolve(path), value);
  }

  /**
   * @returns the file or directory from an earlier configuration that has to make way, if there is one
   * @throws Error if the target cannot be installed, with a message that explains why
   */
  check({ path, uid }: Target, kind: 'file' | 'directory'): string | undefined {
    const existing = nearestExisting(path);
    const needsFile = kind === 'file' && existing === path;
    const fits = needsFile ? lstatSync(existing).isFile() : lstatSync(existing).isDirectory();
    if (!fits && !this.#isOwn(existing)) {
      const wanted = needsFile ? 'a regular file' : 'a directory';
      throw new Error(`${existing} exists and is not ${wanted}; Slipway removes only what it created`);
    }
    if (fits && needsFile) this.#assertRemovable(existing);
    const directory = fits && !needsFile ? existing : dirname(existing);
    const problem = findDirectoryProblem(directory);
    if (problem !== undefined) throw new Error(problem);
    this.assertTrustedDirectory(directory, uid);
    return fits ? undefined : existing;
  }

  /** Returns true if {@link check} passes. */
  accepts(target: Target, kind: 'file' | 'directory' = 'file'): boolean {
    try {
      this.check(target, kind);
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Returns the files that earlier configurations created and that are not among `kept`.
   *
   * @throws Error if one of them cannot be removed
   */
  obsoleteFiles(kept: readonly Target[]): string[] {
    const paths = new Set(kept.map(({ path }) => path));
    const obsolete = [...this.#createdFiles].filter(
      (path) => !paths.has(path) && this.policy.allows(path) && lstatIfExists(path)?.isFile(),
    );
    for (const path of obsolete) this.#assertRemovable(path);
    return obsolete;
  }

  /** Returns true if the owner of `path` may have created it in a shared directory to receive what is delivered. */
  isPlanted({ path, uid }: Target, stats: Stats): boolean {
    const parent = lstatSync(dirname(path));
    // Above the allowed directories, a group with write access is the administrator's choice, as for /var/log.
    const isShared =
      (parent.mode & 0o002) !== 0 || ((parent.mode & 0o020) !== 0 && this.policy.allows(dirname(path)));
    const trusted = [0, process.geteuid?.(), parent.uid, uid, this.#assignedOwners.get(path)];
    return isShared && !trusted.includes(stats.uid);
  }

  /**
   * The owner of a directory can read new files in it through a default ACL, and can replace them.
   *
   * @throws Error if the directory, or an ancestor within the allowed directories, is planted
   */
  assertTrustedDirectory(directory: string, uid: number | undefined): void {
    for (let path = directory; path !== '/' && this.policy.allows(path); path = dirname(path)) {
      const stats = lstatSync(path);
      if (!this.isPlanted({ path, uid }, stats)) continue;
      if (this.#declared.some((each) => each.path === path && each.uid === stats.uid)) continue;
      throw new Error(
        `${path} belongs to user ${stats.uid} and is in a directory that other users can write to; remove it, or list it in directories with that owner`,
      );
    }
  }

  #isOwn(path: string): boolean {
    const stats = lstatSync(path);
    const isOwn = stats.isDirectory()
      ? this.#createdDirectories.has(path) && readdirSync(path).every((name) => this.#isOwn(join(path, name)))
      : stats.isFile() && this.#createdFiles.has(path);
    if (isOwn) this.#assertRemovable(path);
    return isOwn && this.policy.allows(dirname(path));
  }

  #assertRemovable(path: string): void {
    if (this.#mountPoints.has(path)) {
      throw new Error(
        `${path} is a mount point, so it cannot be replaced or removed; mount its directory instead`,
      );
    }
    try {
      // Linux's access mode 3 checks for write permission, but programs that watch the file see no write.
      closeSync(openSync(path, 3 | constants.O_NOFOLLOW | constants.O_NONBLOCK));
    } catch (error) {
      if (errorCode(error) !== 'EPERM') return;
      throw new Error(
        `${path} is immutable or append-only, so it cannot be replaced or removed; see chattr(1)`,
      );
    }
  }
}

function readMountPoints(): Set<string> {
  const decode = (field: string) =>
    field.replaceAll(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
  const lines = readFileSync('/proc/self/mountinfo', 'utf8').split('\n');
  return new Set(lines.map((line) => decode(line.split(' ')[4] ?? '')));
}

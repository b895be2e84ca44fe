// Keeps the downloaded versions of a packaged agent, and selects the one that runs. In PREFIX/lib/slipway-agent/versions:
//
//   VERSION-HASH/   an unpacked tar archive, which is a prefix of its own
//   download-*/     the part of an archive that has arrived
//   current         a link to the prefix that runs, unless the system package has the same or a later version
//   previous        the link that `current` replaced
//   next            a link to a prefix that has passed its trial, until the activation ends
//   starts          one byte for each start of `current` that may have failed, since it was last stable (see start-guard.ts),
//                   or a link to /dev/null while no fallback is allowed
//   unproven        exists from a switch until `current` is stable for the first time
//   abandoned       the version that kept crashing, until its replacement has reported that
//
// The system package's launcher reads these entries, so later versions must keep their meaning.

import {
  appendFileSync,
  existsSync,
  lstatSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { devNull } from 'node:os';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ignoreErrors } from '../../../shared/errors.ts';
import { replaceFileSync } from '../../../shared/files/replace-file.ts';
import { syncDirectory } from '../../../shared/files/safe-fs.ts';
import { readOrEmpty } from '../../../shared/files/text-file.ts';
import { tryParseJson } from '../../../shared/json.ts';
import { isNewer, maxFailedStarts } from '../../../shared/model/agent-upgrade.ts';
import { isOldRelease } from '../../../shared/model/oldest-release.ts';

const home = 'lib/slipway-agent';

/** Returns the version of the agent below a prefix, or undefined if there is none. */
export function versionAt(prefix: string): string | undefined {
  const { version } = Object(tryParseJson(readOrEmpty(join(prefix, home, 'package.json'))));
  return typeof version === 'string' && existsSync(launcherAt(prefix)) ? version : undefined;
}

export function launcherAt(prefix: string): string {
  return join(prefix, 'bin/slipway-agent');
}

/** Returns the directory in which a prefix is downloaded and unpacked. */
export function downloadDirectoryOf(prefix: string): string {
  return join(dirname(prefix), `download-${basename(prefix)}`);
}

export class Versions {
  /** The prefix of this process. */
  readonly running: string;
  /** The prefix of the system package. */
  readonly system: string;
  readonly directory: string;

  /** Returns undefined unless this process runs from an agent package, whose bundle is in lib/slipway-agent/services/agent. */
  static ofThisProcess(): Versions | undefined {
    const prefix = resolve(fileURLToPath(import.meta.url), '../../../../..');
    return existsSync(join(prefix, home, 'services/agent/main.js')) ? new Versions(prefix) : undefined;
  }

  constructor(running: string) {
    this.running = running;
    this.system = running.replace(/\/lib\/slipway-agent\/versions\/[^/]+$/, '') || '/';
    this.directory = join(this.system, home, 'versions');
  }

  get link(): string {
    return this.#path('current');
  }

  /** The prefix that the launcher runs. */
  get selected(): string {
    const version = versionAt(this.link);
    return version !== undefined && this.#outranksSystem(version) ? realpathSync(this.link) : this.system;
  }

  /** Returns the prefix that satisfies a release. It may not exist yet. */
  prefixFor(version: string, sha256: string): string {
    return this.#outranksSystem(version) ? this.#path(`${version}-${sha256.slice(0, 12)}`) : this.system;
  }

  /** Deletes every version and download, except `wanted` and the versions that run or may run. Does not throw. */
  prune(wanted?: string): void {
    ignoreErrors(() => {
      const kept = [this.running, this.selected];
      const previous = this.#path('previous');
      if (this.selected !== this.system && existsSync(previous)) kept.push(realpathSync(previous));
      if (wanted !== undefined) kept.push(wanted, downloadDirectoryOf(wanted));
      for (const entry of readdirSync(this.directory, { withFileTypes: true })) {
        if (!entry.isDirectory() || kept.some((path) => basename(path) === entry.name)) continue;
        rmSync(this.#path(entry.name), { recursive: true, force: true });
      }
    });
  }

  /** Sets or removes the link `next`. */
  stage(prefix: string | undefined): void {
    if (prefix === undefined && !existsSync(this.directory)) return;
    this.#setLink('next', prefix);
  }

  /** Makes the staged prefix the current one. Returns false if none is staged. */
  commit(): boolean {
    if (!existsSync(this.#path('next'))) return false;
    this.#setLink('previous', this.selected);
    rmSync(this.#path('starts'), { force: true });
    replaceFileSync(this.#path('unproven'), '');
    renameSync(this.#path('next'), this.link);
    syncDirectory(this.directory);
    return true;
  }

  /** Counts a start of the selected version, and goes back to the previous one if too many have failed. */
  countStart(): void {
    if (this.selected === this.system) return;
    if (this.starts < maxFailedStarts) {
      appendFileSync(this.#path('starts'), '.');
      return;
    }
    const version = versionAt(this.link) ?? '';
    if (existsSync(this.#path('previous'))) renameSync(this.#path('previous'), this.link);
    else rmSync(this.link);
    for (const name of ['starts', 'unproven']) rmSync(this.#path(name), { force: true });
    replaceFileSync(this.#path('abandoned'), version);
  }

  /** True if this process is the downloaded version that the launcher runs. */
  get isUpgraded(): boolean {
    return this.running !== this.system && this.running === this.selected;
  }

  /** True if this process is a downloaded version that has never been stable. */
  get isUnproven(): boolean {
    return this.isUpgraded && existsSync(this.#path('unproven'));
  }

  /** True if the system package has an agent that the services refuse. */
  get hasOldPackage(): boolean {
    return isOldRelease(versionAt(this.system) ?? '');
  }

  /** The starts that the launcher has counted. */
  get starts(): number {
    return readOrEmpty(this.#path('starts')).length;
  }

  /** Counts starts that were cleared. Does not throw. */
  restoreStarts(count: number): void {
    ignoreErrors(() => appendFileSync(this.#path('starts'), '.'.repeat(count)));
  }

  /** Leaves a stopped count stopped. Does not throw, because the agent may lack write access to the directory. */
  clearStarts(): void {
    ignoreErrors(() => {
      if (!this.#isCountStopped) rmSync(this.#path('starts'), { force: true });
    });
  }

  /**
   * Records that this version is stable. Does not throw.
   *
   * If the system package is too old, this also stops the launcher's count until the next switch. A fallback could end at
   * the package's agent, which cannot finish the hooks that this one has begun.
   */
  markStable(): void {
    this.clearStarts();
    // The previous version is still running for a moment after a switch.
    if (this.running !== this.selected) return;
    ignoreErrors(() => {
      rmSync(this.#path('unproven'), { force: true });
      if (!this.hasOldPackage) {
        rmSync(this.#path('starts'), { force: true });
      } else if (!this.#isCountStopped) {
        symlinkSync(devNull, this.#path('starts'));
        syncDirectory(this.directory);
      }
    });
  }

  /** Returns the abandoned version once, if the launcher has gone back to this one, and deletes its files. */
  takeAbandoned(): string | undefined {
    const version = readOrEmpty(this.#path('abandoned'));
    if (version === '') return undefined;
    rmSync(this.#path('abandoned'));
    this.prune();
    return version;
  }

  get #isCountStopped(): boolean {
    return lstatSync(this.#path('starts'), { throwIfNoEntry: false })?.isSymbolicLink() === true;
  }

  #outranksSystem(version: string): boolean {
    return isNewer(version, versionAt(this.system) ?? '');
  }

  #setLink(name: string, prefix: string | undefined): void {
    rmSync(this.#path(name), { force: true });
    if (prefix !== undefined) symlinkSync(relative(this.directory, prefix), this.#path(name));
    syncDirectory(this.directory);
  }

  #path(name: string): string {
    return join(this.directory, name);
  }
}

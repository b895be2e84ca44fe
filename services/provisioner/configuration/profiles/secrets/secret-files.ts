// Reads and polls the secrets that a profile set lists. It does not depend on where the set comes from.

import { join } from 'node:path';
import { count } from '../../../../../shared/text.js';
import { Secret } from '../../../../../shared/trust/secret.js';
import type { ProfileSet } from '../profile-set.js';
import { isPerNode, type ListedSecret, problemOf, secretWarning } from '../secret-values.js';
import { withKeyedRevision } from './digests.js';
import { WatchedSecret } from './watched-secret.js';

export interface SecretProblem {
  /** The name under which the profiles list the secret. */
  readonly name: string;
  /** Starts with the file, and never quotes its content. */
  readonly message: string;
}

const withoutDirectory = { problem: 'provisioner.yaml has no secrets_dir' };

/** No method rejects because of a file. */
export class SecretFiles {
  /** A secret is undefined if there is no directory. */
  readonly #secrets: ReadonlyMap<string, WatchedSecret | undefined>;

  /**
   * Reads the secrets once.
   *
   * @param directory an absolute path. Without one, every secret is missing.
   * @param previous lends the secrets that it has already read, and is not changed
   */
  static async read(
    directory: string | undefined,
    names: Iterable<string>,
    previous?: SecretFiles,
  ): Promise<SecretFiles> {
    const secrets = new Map<string, WatchedSecret | undefined>();
    for (const name of names) {
      const known = previous === undefined ? undefined : previous.#secrets.get(name);
      secrets.set(name, directory === undefined ? undefined : await open(join(directory, name), known));
    }
    return new SecretFiles(secrets);
  }

  private constructor(secrets: ReadonlyMap<string, WatchedSecret | undefined>) {
    this.#secrets = secrets;
  }

  /** Has at most one for each secret. A node that has no file of its own is not a problem of the site. */
  get problems(): SecretProblem[] {
    return [...this.#values()].flatMap(([name, value]) => {
      const all = isPerNode(value) ? [...value.byIdentity.values()] : [value];
      const [first, ...others] = all.flatMap((each) => problemOf(each) ?? []);
      const more = others.length > 0 ? ` (${count(others.length, 'other file')} cannot be used either)` : '';
      return first === undefined ? [] : { name, message: first + more };
    });
  }

  /** Returns one usable file of each secret. From a directory, it prefers one that deserves a warning. */
  samples(): { readonly path: string; readonly warning: string | undefined }[] {
    return [...this.#secrets.values()].flatMap((secret) => {
      if (secret === undefined) return [];
      const { path, value } = secret;
      const files = isPerNode(value) ? [...value.byIdentity] : [['', value] as const];
      const usable = files.filter((file): file is [string, Secret] => file[1] instanceof Secret);
      const [name, sample] = usable.find(([, each]) => secretWarning('', each)) ?? usable[0] ?? [];
      if (name === undefined || sample === undefined) return [];
      return { path: join(path, name), warning: secretWarning(join(path, name), sample) };
    });
  }

  /**
   * Returns the set with the current secrets.
   *
   * @param set as `loadProfiles` returns it
   * @param key adds a digest of the secrets, if there are any, to the revision
   */
  addTo(set: ProfileSet, key: Secret | undefined): ProfileSet {
    const combined = { ...set, secrets: this.#values() };
    return key !== undefined && this.#secrets.size > 0 ? withKeyedRevision(combined, key) : combined;
  }

  /** Checks the files once, and returns true if a value may have changed. A change takes effect at the second poll. */
  async poll(): Promise<boolean> {
    let hasChanged = false;
    for (const secret of this.#secrets.values()) if (await secret?.poll()) hasChanged = true;
    return hasChanged;
  }

  /** Returns true if a change is not in use yet. */
  async hasChanged(): Promise<boolean> {
    for (const secret of this.#secrets.values()) if (await secret?.hasChanged()) return true;
    return false;
  }

  /** Returns the names of the secrets for which `set` has a value that the node's own file no longer has. */
  async changedFor(identity: string, set: ProfileSet): Promise<string[]> {
    const names: string[] = [];
    for (const [name, listed] of set.secrets) {
      const value = isPerNode(listed) ? listed.byIdentity.get(identity) : undefined;
      if (value instanceof Secret && !(await this.#secrets.get(name)?.isCurrent(identity, value)))
        names.push(name);
    }
    return names;
  }

  #values(): Map<string, ListedSecret> {
    return new Map([...this.#secrets].map(([name, secret]) => [name, secret?.value ?? withoutDirectory]));
  }
}

async function open(path: string, known: WatchedSecret | undefined): Promise<WatchedSecret> {
  if (known?.path === path) return known;
  const secret = new WatchedSecret(path);
  await secret.poll(true);
  return secret;
}

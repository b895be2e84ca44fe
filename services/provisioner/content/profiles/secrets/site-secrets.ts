// Provides the secrets that a profile set lists, from the store or from files that it polls.

import { join } from 'node:path';
import { Secret } from '../../../../../shared/trust/secret.ts';
import type { ProfileSet } from '../profile-set.ts';
import { firstProblemOf, isPerNode, type ListedSecret, problemOf, secretWarning } from '../secret-values.ts';
import { withKeyedRevision } from './digests.ts';
import type { StoredSecrets } from './stored-secrets.ts';
import { WatchedSecret } from './watched-secret.ts';

export interface SecretProblem {
  /** The name under which the profiles list the secret. */
  readonly name: string;
  /** Never quotes the content. */
  readonly message: string;
}

const withoutDirectory = { problem: 'provisioner.yaml has no secrets_dir' };

/** No method rejects because of a file. */
export class SiteSecrets {
  /** A secret is undefined if there is no directory. */
  readonly #secrets: ReadonlyMap<string, WatchedSecret | undefined>;
  readonly #stored: StoredSecrets | undefined;

  /**
   * Reads the secrets once.
   *
   * @param directory an absolute path. Without one, every secret that is not stored is missing.
   * @param previous lends the secrets that it has already read, and is not changed
   * @param stored set if the site publishes its profiles
   */
  static async read(
    directory: string | undefined,
    names: Iterable<string>,
    previous?: SiteSecrets,
    stored?: StoredSecrets,
  ): Promise<SiteSecrets> {
    const secrets = new Map<string, WatchedSecret | undefined>();
    for (const name of names) {
      const known = previous === undefined ? undefined : previous.#secrets.get(name);
      secrets.set(name, directory === undefined ? undefined : await open(join(directory, name), known));
    }
    return new SiteSecrets(secrets, stored);
  }

  private constructor(
    secrets: ReadonlyMap<string, WatchedSecret | undefined>,
    stored: StoredSecrets | undefined,
  ) {
    this.#secrets = secrets;
    this.#stored = stored;
  }

  /** Has at most one for each secret. A node that has no file of its own is not a problem of the site. */
  get problems(): SecretProblem[] {
    return [...this.#values()].flatMap(([name, value]) => {
      const message = firstProblemOf(value);
      return message === undefined ? [] : { name, message };
    });
  }

  /** The secrets that can differ between members, because they are not in the store. */
  get fromFiles(): ProfileSet['secrets'] {
    return new Map([...this.#values()].filter(([name]) => this.#stored?.secret(name) === undefined));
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
      const isDirectory = isPerNode(listed) && listed.directory !== undefined;
      const value = isDirectory ? listed.byIdentity.get(identity) : undefined;
      if (value instanceof Secret && !(await this.#secrets.get(name)?.isCurrent(identity, value)))
        names.push(name);
    }
    return names;
  }

  #values(): Map<string, ListedSecret> {
    return new Map([...this.#secrets].map(([name, secret]) => [name, this.#valueOf(name, secret)]));
  }

  #valueOf(name: string, file: WatchedSecret | undefined): ListedSecret {
    const stored = this.#stored?.secret(name);
    if (stored !== undefined && file?.exists)
      return {
        problem: `${file.path} exists, but the secret is also stored; remove the file, or run "slipway secret delete ${name}"`,
      };
    if (stored !== undefined) return stored;
    const value = file?.value ?? withoutDirectory;
    const problem = problemOf(value);
    if (problem === undefined || file?.exists || this.#stored === undefined) return value;
    return { problem: `${problem}, and "slipway secret set" has not stored it` };
  }
}

async function open(path: string, known: WatchedSecret | undefined): Promise<WatchedSecret> {
  if (known?.path === path) return known;
  const secret = new WatchedSecret(path);
  await secret.poll(true);
  return secret;
}

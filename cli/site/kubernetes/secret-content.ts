// Collects the files of one Kubernetes Secret. It enforces the limits, and refuses keys that its pod must not have.

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { parseAccessFile } from '../../connection/access-file.ts';
import { siteDirectories, siteFiles } from '../file-table.ts';

/**
 * A Kubernetes Secret, with its files' names. There is one for each service, one for `secrets_dir`, and one for each
 * of its subdirectories.
 * @limit commands `kubernetes secrets` fails and prints nothing.
 */
const maxSecretBytes = 2 ** 20;
/** The API server stores each key twice, because it also records the key's manager. */
const storedBytesOf = (key: string) => 2 * key.length + 16;
const keyPattern = /^(?!\.\.)[\w.-]{1,253}$/;
/** A shorter secret could be part of another file by chance. */
const minDistinctiveLength = 32;

export class SecretContent {
  readonly #site: string;
  /** The text of each secret file of the site that must stay out, by its path. */
  readonly #withheld = new Map<string, string>();
  readonly #entries = new Map<string, { readonly path: string; readonly content: Buffer }>();
  #bytes = 0;

  /** @param allowed the paths in the file table that this Secret may hold, even if they are secret */
  constructor(site: string, allowed: readonly string[] = []) {
    this.#site = realpathSync(site);
    for (const { path, isSecret } of siteFiles) {
      if (!isSecret || allowed.includes(path)) continue;
      const text = ignoreErrors(() => readRegularFile(join(site, path)).toString().trim());
      if (text) this.#withheld.set(path, text);
    }
  }

  /** The Secret's `data`, in base64. */
  get data(): Record<string, string> {
    return Object.fromEntries(
      [...this.#entries].map(([key, { content }]) => [key, content.toString('base64')]),
    );
  }

  /**
   * @param text replaces the file's content
   * @throws CommandError, which never quotes the content
   */
  add(key: string, path: string, text?: string): void {
    const other = this.#entries.get(key)?.path;
    if (other === path) return;
    try {
      if (other !== undefined) throw new Error(`${other} has the same key, ${key}. Rename one of them`);
      if (!keyPattern.test(key))
        throw new Error(
          'a key can have only 253 letters, digits, dots, hyphens and underscores. Rename the file',
        );
      const content = text === undefined ? readRegularFile(path) : Buffer.from(text);
      if (text === undefined) this.#refuseForeignKey(path, content.toString());
      this.#bytes += content.length + storedBytesOf(key);
      assertFits(this.#bytes);
      this.#entries.set(key, { path, content });
    } catch (cause) {
      throw new CommandError(printable(`cannot put ${path} into a Secret: ${messageOf(cause)}`), { cause });
    }
  }

  /** Compares the content, so that it finds copies as well as links. */
  #refuseForeignKey(path: string, text: string): void {
    for (const [name, secret] of this.#withheld) {
      const hasSecret = secret.length < minDistinctiveLength ? text.trim() === secret : text.includes(secret);
      if (hasSecret) throw new Error(`it has the site's ${name}, which that Secret must not hold`);
    }
    for (const directory of [siteDirectories.rotations, siteDirectories.replaced])
      if (isWithin(realpathSync(path), join(this.#site, directory)))
        throw new Error(`it is in ${directory}, which has copies of the site's keys`);
    if (parseAccessFile(text) !== undefined) throw new Error("it is an operator's access file");
  }
}

function readRegularFile(path: string): Buffer {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) throw new Error('it does not exist');
  if (!stats.isFile()) throw new Error('it is not a regular file');
  assertFits(stats.size);
  return readFileSync(path);
}

function assertFits(bytes: number): void {
  if (bytes <= maxSecretBytes) return;
  throw new Error(
    "the Secret would exceed 1 MiB. Mount large files with the chart's extraVolumes, and name that path in the settings",
  );
}

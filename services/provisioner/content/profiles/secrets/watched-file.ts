// Tracks the file of one secret.

import { versionOf } from '../../../../../shared/files/file-version.ts';
import { ProfileError } from '../../../model/profile.ts';
import { decodeProfileText, describeReadError, readBounded } from '../files.ts';
import { maxSecretBytes, parseSecret, problemOf, type SecretValue } from '../secret-values.ts';

export class WatchedFile {
  readonly path: string;
  #value: SecretValue;
  #bytes = 0;
  #isRead = false;
  /** The version from which the value was read. Empty if the file is inaccessible. */
  #version = '';
  /** The version at the previous poll. */
  #seen = '';
  /** A read error can end without a change to the file. */
  #mustRetry = true;

  /** The file counts as missing until it is read. */
  constructor(path: string) {
    this.path = path;
    this.#value = { problem: `${path} does not exist` };
  }

  get value(): SecretValue {
    return this.#value;
  }

  /** False until the first attempt to read the file. */
  get isRead(): boolean {
    return this.#isRead;
  }

  /** The size of the content that is held in memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /** True if the last poll saw a change that is not in use yet. */
  get isSettling(): boolean {
    return this.#seen !== this.#version;
  }

  async hasChanged(): Promise<boolean> {
    return (await versionOf(this.path)) !== this.#version;
  }

  /**
   * Checks the file once, and returns true if its value may have changed. A partly written file can be valid, so a
   * change takes effect only if the file is the same at the next poll. Never rejects.
   *
   * @param isImmediate true for the first read, which has no earlier poll to compare with
   */
  async poll(isImmediate = false, maxBytes = maxSecretBytes): Promise<boolean> {
    const version = await versionOf(this.path);
    const isSettled = version === this.#seen;
    this.#seen = version;
    const isDue = isSettled && (version !== this.#version || this.#mustRetry);
    if (!isImmediate && !isDue) return false;
    const content = await readBounded(this.path, maxBytes).catch((error: unknown) => ({
      problem: `${this.path} ${describeReadError(error)}`,
    }));
    if (!isImmediate && (await versionOf(this.path)) !== version) return false;
    const previous = this.#isRead ? problemOf(this.#value) : undefined;
    this.#version = version;
    this.#isRead = true;
    this.#mustRetry = 'problem' in content;
    this.#value = 'problem' in content ? content : parse(this.path, content);
    this.#bytes = 'problem' in content ? 0 : content.length;
    return previous === undefined || previous !== problemOf(this.#value);
  }
}

function parse(path: string, content: Buffer): SecretValue {
  try {
    return parseSecret(path, decodeProfileText(path, content, 'secret'));
  } catch (error) {
    if (!(error instanceof ProfileError)) throw error;
    return { problem: error.message };
  }
}

// Compares `digest_key_file` with the key in use and with the key that the stored secrets need.
//
// The provisioner keeps the key with which it started, so that a damaged file does not take its secrets away. It follows
// the file only while that key decrypts none of the stored secrets, so that the right file needs no restart.

import { stat } from 'node:fs/promises';
import { messageOf } from '../../../../shared/errors.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import { keyIdOf } from '../../content/profiles/secrets/cipher.ts';
import type { KeyFit } from '../../content/profiles/secrets/key-fit.ts';
import type { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import type { Runtime } from '../../model/runtime.ts';
import { readDigestKey } from '../deliveries/digest-key.ts';

export interface KeyProbeOptions extends Pick<Runtime, 'log'> {
  /** The setting `digest_key_file`. */
  readonly path: string | undefined;
  /** The content of that file at the start. */
  readonly key: Secret | undefined;
  /** Undefined if the site does not publish its profiles. */
  readonly secrets: Pick<SecretStore, 'key' | 'useKey' | 'read'> | undefined;
}

export interface KeyProblem {
  readonly message: string;
  /** Has its commands in double quotes. */
  readonly advice: string;
  /** False if the key in use decrypts some values, and the file has that key. New values are then safe. */
  readonly blocksWrites: boolean;
}

const putBack = 'Put the right key into the file that digest_key_file names, from a backup or another member';

const lostKeyAdvice =
  'If the key is lost for good, write the output of "openssl rand -hex 32" to that file, and restart the provisioner. Then run "slipway secret delete NAME --all --force" for each secret that "slipway secret list" shows with a problem, and set those secrets again';

export class KeyProbe {
  readonly #options: KeyProbeOptions;
  #fileFault: string | undefined;
  #fit: KeyFit | undefined;

  constructor(options: KeyProbeOptions) {
    this.#options = options;
  }

  /** The key in use. */
  get key(): Secret | undefined {
    return this.#options.secrets?.key ?? this.#options.key;
  }

  /** As of the last poll. */
  get problem(): KeyProblem | undefined {
    const mismatch = this.#fit?.describeMismatch(this.key && keyIdOf(this.key));
    const message = this.#fileFault ?? mismatch;
    if (message === undefined) return undefined;
    const blocksWrites = this.#fileFault !== undefined || this.#fit?.isForeign === true;
    return { message, advice: this.#advise(), blocksWrites };
  }

  /** Updates the problem, and may change the key in use. @throws the store's error, after it has checked the file */
  async poll(): Promise<void> {
    await this.#checkFile();
    this.#fit = (await this.#options.secrets?.read())?.keyFit;
  }

  async #checkFile(): Promise<void> {
    const { path, secrets, log } = this.#options;
    if (path === undefined || (await isStream(path))) return;
    let key: Secret;
    try {
      key = readDigestKey(path);
    } catch (error) {
      this.#fileFault = `digest_key_file ${path} cannot be used, so the provisioner would not start again: ${messageOf(error)}`;
      return;
    }
    const inUse = this.key ?? key;
    if (key.equals(inUse)) {
      this.#fileFault = undefined;
      return;
    }
    const fault = `digest_key_file ${path} has key ${keyIdOf(key)}, but the provisioner uses key ${keyIdOf(inUse)}`;
    // The store can fail in the next step.
    this.#fileFault = fault;
    if (!(await secrets?.read())?.keyFit.isForeign) return;
    secrets?.useKey(key);
    this.#fileFault = undefined;
    log.info({ event: 'digest_key_reloaded', key_id: keyIdOf(key) }, 'reloaded digest_key_file');
  }

  #advise(): string {
    const fit = this.#fit;
    if (this.key === undefined)
      return `Set digest_key_file to the file with that key, and restart the provisioner. ${lostKeyAdvice}`;
    if (fit?.isForeign) return `${putBack}. No restart is needed. ${lostKeyAdvice}`;
    if (this.#fileFault === undefined)
      return 'The other stored secrets need the current key, so keep it. Set these secrets again, or delete them with "slipway secret delete NAME --all"';
    if (fit !== undefined && fit.fitting > 0)
      return `${putBack}, before you restart the provisioner. ${lostKeyAdvice}`;
    return `${putBack}. To change the key instead, write the output of "openssl rand -hex 32" to that file, and restart the provisioner`;
  }
}

/** A pipe or a device can be read only once. */
async function isStream(path: string): Promise<boolean> {
  const stats = await stat(path).catch(() => undefined);
  return stats !== undefined && !stats.isFile() && !stats.isDirectory();
}

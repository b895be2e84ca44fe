// Stores the node key and the enrolment in one file, so that they are created and discarded together.

import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { join } from 'node:path';
import * as z from 'zod';
import { tryParseJson } from '../../json.ts';
import { StartError } from '../../process/start-error.ts';
import {
  type KeyFingerprint,
  keyFingerprint,
  type NodeKeyProof,
  proveNodeKey,
} from '../../trust/node-key.ts';
import { ed25519KeyFromSeed, rawPublicKey, rawSeed } from '../../trust/raw-keys.ts';
import type { Files } from './files.ts';

/** The hashes by which a token identifies the site's CA. Each is hex, or empty. */
export interface CaPins {
  readonly caSha256: string;
  readonly caKeySha256: string;
}

/** The site whose provisioner may call the node without a proof. */
export interface Enrolment extends CaPins {
  readonly site: string;
  /** False until the provisioner confirms that the name is bound to the key. */
  readonly isBound: boolean;
}

const hash = z.string().regex(/^(?:[0-9a-f]{64})?$/);

const fileSchema = z.object({
  format: z.literal(1),
  identity: z.string(),
  seed: z.string().regex(/^[0-9a-f]{64}$/),
  enrolment: z
    .object({ site: z.string(), bound: z.boolean(), ca_sha256: hash, ca_key_sha256: hash })
    .optional(),
});

const nodeKeyFile = 'node-key.json';

export class NodeKey {
  /** The name that the key was created for. */
  readonly identity: string;
  readonly fingerprint: KeyFingerprint;
  readonly #key: KeyObject;
  readonly #files: Files;
  readonly #directory: string;
  #enrolment: Enrolment | undefined;

  private constructor(files: Files, directory: string, identity: string, key: KeyObject) {
    this.identity = identity;
    this.fingerprint = keyFingerprint(rawPublicKey(key));
    this.#key = key;
    this.#files = files;
    this.#directory = directory;
  }

  /**
   * Returns undefined if the directory has no key.
   *
   * @throws StartError if the file is damaged; file system errors
   */
  static async read(files: Files, directory: string): Promise<NodeKey | undefined> {
    const path = join(directory, nodeKeyFile);
    const content = await files.read(path);
    if (content === undefined) return undefined;
    const stored = fileSchema.safeParse(tryParseJson(content.toString().trim())).data;
    // A new key would lock the node out, so the operator must decide. The parser's message could quote the seed.
    if (stored === undefined) {
      throw new StartError(
        `${path} is damaged or from a newer version; restore it, or move it aside and approve the node's new key`,
      );
    }
    const key = new NodeKey(
      files,
      directory,
      stored.identity,
      ed25519KeyFromSeed(Buffer.from(stored.seed, 'hex')),
    );
    const { enrolment } = stored;
    key.#enrolment = enrolment && {
      site: enrolment.site,
      isBound: enrolment.bound,
      caSha256: enrolment.ca_sha256,
      caKeySha256: enrolment.ca_key_sha256,
    };
    return key;
  }

  /**
   * Returns the identity's key. Creates one if there is none, or if the stored one belongs to another name.
   *
   * @throws StartError if the file is damaged; file system errors
   */
  static async open(files: Files, directory: string, identity: string): Promise<NodeKey> {
    const stored = await NodeKey.read(files, directory);
    if (stored?.identity === identity) {
      // An earlier process may have stopped between the rename and the sync.
      await files.sync(directory);
      return stored;
    }
    const created = new NodeKey(files, directory, identity, generateKeyPairSync('ed25519').privateKey);
    await files.makeDirectory(directory);
    await created.save(undefined);
    await files.sync(join(directory, '..'));
    return created;
  }

  get enrolment(): Enrolment | undefined {
    return this.#enrolment;
  }

  prove(certificateSha256: string): NodeKeyProof {
    return proveNodeKey({ identity: this.identity, certificateSha256 }, this.#key);
  }

  /** Stores the key with this enrolment durably. Calls must not overlap. */
  async save(enrolment: Enrolment | undefined): Promise<void> {
    const path = join(this.#directory, nodeKeyFile);
    const stored: z.infer<typeof fileSchema> = {
      format: 1,
      identity: this.identity,
      seed: rawSeed(this.#key).toString('hex'),
      enrolment: enrolment && {
        site: enrolment.site,
        bound: enrolment.isBound,
        ca_sha256: enrolment.caSha256,
        ca_key_sha256: enrolment.caKeySha256,
      },
    };
    await this.#files.write(`${path}.new`, `${JSON.stringify(stored)}\n`, 0o600);
    await this.#files.rename(`${path}.new`, path);
    await this.#files.sync(this.#directory);
    this.#enrolment = enrolment;
  }
}

// Describes a node's installation from the files on its disk.

import { dirname } from 'node:path';
import { type Credential, type Installation, maxModifiedPaths } from '../../model/installation.ts';
import { credentialFilesOf, hostKeyNameOf, pathsOfCredential } from '../state/credential-files.ts';
import { type CommittedConfiguration, type CredentialFile, configurationIdOf } from '../state/node-state.ts';
import { parseCredential } from '../state/parse-credential.ts';
import type { Platform } from './platform.ts';

type Disk = Pick<
  Platform,
  | 'driftedPaths'
  | 'earlierAttributes'
  | 'fileOrigins'
  | 'hashFile'
  | 'readCredentialFile'
  | 'readSshHostKey'
  | 'unstoppedServices'
>;
type Hashes = ReadonlyMap<string, string | undefined>;

export class InstallationReader {
  readonly #configuration: CommittedConfiguration;
  readonly #disk: Disk;
  readonly #origins: Installation['origins'];
  readonly #earlierAttributes: Installation['earlierAttributes'];
  readonly #unstoppedServices: Installation['unstoppedServices'];
  /** Each credential by its path, with the state of its files when it was parsed. */
  readonly #cache = new Map<string, { readonly version: string; readonly credential: Credential }>();

  constructor(configuration: CommittedConfiguration, disk: Disk) {
    this.#configuration = configuration;
    this.#disk = disk;
    this.#origins = disk.fileOrigins(configuration);
    this.#earlierAttributes = disk.earlierAttributes?.(configuration);
    this.#unstoppedServices = disk.unstoppedServices?.();
  }

  /** Never rejects. A file that the agent cannot read counts neither as edited nor as missing. */
  async read(): Promise<Installation> {
    const { files } = this.#configuration;
    const credentialFiles = credentialFilesOf(this.#configuration);
    const hashes = new Map<string, string | undefined>();
    for (const path of new Set([
      ...files.map((file) => file.path),
      ...credentialFiles.flatMap(pathsOfCredential),
    ]))
      hashes.set(path, await this.#disk.hashFile(path));
    const edited = files
      .filter(({ path, sha256 }) => (hashes.get(path) ?? sha256) !== sha256)
      .map(({ path }) => path);
    // The list is truncated, and the provisioner must not miss a drifted path.
    const modified = [...(this.#disk.driftedPaths?.() ?? []), ...edited];
    const credentials: Credential[] = [];
    for (const file of credentialFiles) credentials.push(await this.#readCredential(file, hashes, modified));
    return {
      configurationId: configurationIdOf(this.#configuration),
      credentials,
      modifiedPaths: modified.slice(0, maxModifiedPaths),
      modifiedCount: modified.length,
      origins: this.#origins,
      earlierAttributes: this.#earlierAttributes,
      unstoppedServices: this.#unstoppedServices,
    };
  }

  async #readCredential(
    file: CredentialFile,
    hashes: Hashes,
    modified: readonly string[],
  ): Promise<Credential> {
    const paths = pathsOfCredential(file);
    const hostKeys =
      file.kind === 'SSH_HOST_CERTIFICATE'
        ? [await this.#disk.readSshHostKey(dirname(file.path), hostKeyNameOf(file)).catch(() => '')]
        : [];
    const version = JSON.stringify([paths.map((path) => hashes.get(path)), hostKeys]);
    const cached = this.#cache.get(file.path);
    if (cached?.version === version) return cached.credential;
    const texts = await Promise.all(paths.map((path) => this.#disk.readCredentialFile(path)));
    const isEdited = paths.some((path) => modified.includes(path));
    const { named } = file;
    const credential = {
      ...describe(file, [...texts, ...hostKeys], isEdited),
      ...(named && {
        name: named.name,
        keyPath: named.keyPath,
        caPath: named.caPath || undefined,
      }),
      // The node cannot compute the digest without the root certificates.
      ...(named?.caPath === '' && { authority: named.authority }),
    };
    if (!texts.includes(undefined)) this.#cache.set(file.path, { version, credential });
    return credential;
  }
}

/** @param texts the credential, its key and its CAs; undefined if one is unreadable */
function describe(
  file: CredentialFile,
  texts: readonly (string | undefined)[],
  isEdited: boolean,
): Credential {
  const { kind, path, terms, issuedAt: sentAt = Number.NaN } = file;
  const [text, key, ca] = texts;
  if (text === undefined) return { kind, path, terms, state: 'EDITED' };
  const parsed = parseCredential(kind, text, key, ca);
  if (parsed === undefined) return { kind, path, terms, state: 'MISSING' };
  const { matchesKey, ...details } = parsed;
  const { notBefore = 0, expiresAt = Number.POSITIVE_INFINITY } = details;
  const issuedAt = sentAt >= notBefore && sentAt < expiresAt ? sentAt : notBefore;
  const credential = { kind, path, terms, issuedAt, ...details };
  if (texts.includes('')) return { ...credential, state: 'MISSING' };
  if (key !== undefined && !matchesKey) return { ...credential, state: 'KEY_MISMATCH' };
  return { ...credential, state: isEdited || texts.includes(undefined) ? 'EDITED' : 'INTACT' };
}

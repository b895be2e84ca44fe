// Defines the values that a listed secret can have, and validates the content of a secret's file.

import { parseIdentity } from '../../../../shared/model/identity.ts';
import { count } from '../../../../shared/text.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { ProfileError } from '../../model/profile.ts';

/** A secret that is missing or unusable. */
export interface MissingSecret {
  /** Names the file or the stored value, and never quotes its content. */
  readonly problem: string;
}

export type SecretValue = Secret | MissingSecret;

/** A secret that has a value for each node. */
export interface NodeSecrets {
  /** The directory with the nodes' files. Absent if the values are in the store. */
  readonly directory?: string;
  readonly byIdentity: ReadonlyMap<string, SecretValue>;
}

/** Undefined if the secret was not read, in which case templates use a mask. */
export type ListedSecret = SecretValue | NodeSecrets | undefined;

/** A file in `secrets_dir`. @limit profiles The secret cannot be used. */
export const maxSecretBytes = 2 ** 20;
/** All files in a directory with a secret for each node. @limit profiles The files that do not fit cannot be used. */
const maxNodeSecretsBytes = 256 * 2 ** 20;
/** The limits for one directory of node secrets. */
export const maxNodeSecrets = {
  /** The files in a directory with a secret for each node. @limit profiles The secret cannot be used. */
  files: 100_000,
  bytes: maxNodeSecretsBytes,
};
/** Leaves file descriptors and I/O threads for other work. */
export const maxConcurrentReads = 16;

const unusable: readonly (readonly [RegExp, string])[] = [
  [/^\s*$/, 'is empty'],
  [/[^\P{Cc}\t\n]/u, 'contains a control character; store a binary secret in base64'],
  [
    /ENC\[AES256_GCM,|^\$ANSIBLE_VAULT;|^-----BEGIN AGE ENCRYPTED FILE/,
    'is still encrypted; decrypt it first',
  ],
  [/^<no value>$/, 'has the placeholder that Vault Agent writes for a missing field; correct its template'],
];

/** Editors and scripts leave such copies of a node's file, and a machine could give itself that name. */
const copySuffix = /\.(?:bak|old|orig|save|swp|tmp)$/;

/**
 * Returns a file's text without the line breaks at its end.
 *
 * @throws ProfileError, which never quotes the content
 */
export function parseSecret(name: string, content: string): Secret {
  const text = content.replace(/(?<!\n)\n+$/, '');
  const [, problem] = unusable.find(([pattern]) => pattern.test(text)) ?? [];
  if (problem !== undefined) throw new ProfileError(`${name} ${problem}`);
  return new Secret(text);
}

/** Returns a warning if the secret has characters that were probably not intended. */
export function secretWarning(name: string, secret: Secret): string | undefined {
  return /^[\s\p{Cf}]|[\s\p{Cf}]$/u.test(secret.reveal())
    ? `${name} starts or ends with white space or an invisible character, which counts as part of the secret`
    : undefined;
}

/** Returns true if a node can have a file of this name. Identities are in lower case, and never start with a dot. */
export function isNodeFile(name: string): boolean {
  return parseIdentity(name) === name && !copySuffix.test(name);
}

/** @throws ProfileError if the directory's entries include no node's file, or too many */
export function nodeFilesAmong(directory: string, entries: readonly string[]): string[] {
  const names = entries.filter(isNodeFile);
  if (names.length === 0)
    throw new ProfileError(
      `${directory} is a directory without a file for any node; name each file after its node, in lower case`,
    );
  if (names.length > maxNodeSecrets.files)
    throw new ProfileError(`${directory} has ${names.length} files; the limit is ${maxNodeSecrets.files}`);
  return names;
}

export function isPerNode(secret: ListedSecret): secret is NodeSecrets {
  return secret !== undefined && 'byIdentity' in secret;
}

export function problemOf(secret: ListedSecret): string | undefined {
  return secret !== undefined && 'problem' in secret ? secret.problem : undefined;
}

/** Returns the secret's problem, or that of the first unusable value for a node, with the number of further ones. */
export function firstProblemOf(secret: ListedSecret): string | undefined {
  if (!isPerNode(secret)) return problemOf(secret);
  const [first, ...others] = [...secret.byIdentity.values()].flatMap((each) => problemOf(each) ?? []);
  if (others.length === 0) return first;
  const noun = secret.directory === undefined ? 'other value' : 'other file';
  return `${first} (${count(others.length, noun)} cannot be used either)`;
}

/** Returns the value that one node gets. The identity is only a key, and never becomes part of a path that is opened. */
export function valueFor(secret: ListedSecret, identity: string): SecretValue | undefined {
  if (!isPerNode(secret)) return secret;
  const value = secret.byIdentity.get(identity);
  if (value !== undefined) return value;
  if (secret.directory === undefined) return { problem: `no value is stored for ${identity}` };
  const why = isNodeFile(identity) ? 'does not exist' : 'is ignored, because it is named like a backup copy';
  return { problem: `${secret.directory}/${identity} ${why}` };
}

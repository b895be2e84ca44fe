// Reads and validates age recipients and identities. A message never quotes a key, because any of them may be a secret.

import { existsSync } from 'node:fs';
import { expandHome } from '../../../shared/files/home.ts';
import { count } from '../../../shared/text.ts';
import { UsageError } from '../../command-error.ts';
import { readText } from '../../files/read.ts';
import type { Terminal } from '../../terminal.ts';

export interface RecipientOptions {
  readonly recipient?: readonly string[];
  readonly recipientsFile?: readonly string[];
}

interface Key {
  readonly text: string;
  /** Its option or its place in a file, for messages. */
  readonly origin: string;
}

/** Each problem completes a sentence that starts with the key's origin. The first match applies. */
type Mistakes = readonly (readonly [pattern: RegExp, problem: string])[];

type Input = Pick<Terminal, 'env' | 'readInput'>;

/**
 * The recipients, and separately the identities, of an encrypted backup.
 * @limit commands `backup` and `restore` fail and change nothing.
 */
const maxKeys = 100;
const secretKey = /AGE-SECRET-KEY-|AGE-PLUGIN-|PRIVATE KEY-----/i;

const recipientMistakes: Mistakes = [
  [/^$/, 'is empty; expected a public key that starts with age1'],
  [
    /^(?:ssh-|ecdsa-|sk-)|PRIVATE KEY-----/,
    'is an SSH or PEM key, which is not supported; create an age key with "age-keygen -o FILE", and pass its public key',
  ],
  [secretKey, 'is a secret key; pass its public key, which "age-keygen -y FILE" prints'],
  [
    /^age1(?!pq1)[a-z0-9-]{1,20}1[a-z0-9]{50,}$/,
    'belongs to an age plugin, which is not supported; create a key with "age-keygen -o FILE", and pass its public key',
  ],
  [
    /^(?!age1)/,
    'is not an age public key, which starts with age1. Passphrases are not supported; create a key with "age-keygen -o FILE". To name a file of public keys, use --recipients-file',
  ],
];

const identityMistakes: Mistakes = [
  [
    /^age-encryption\.org\/|^-----BEGIN AGE/,
    'is encrypted, and passphrases are not supported; pass --identity <(age -d FILE)',
  ],
  [
    /PRIVATE KEY-----|^ssh-|^AGE-PLUGIN-/,
    'is an SSH key or belongs to an age plugin, which is not supported; decrypt the backup with "age -d -i FILE" first',
  ],
  [/^age1/, 'is a public key; pass the file that age-keygen wrote, which has a line with AGE-SECRET-KEY-'],
  [/^(?!AGE-SECRET-KEY-)/, 'is not an age identity, which starts with AGE-SECRET-KEY-'],
];

/** Parses a repeatable option. It validates nothing, because the parser's errors quote the value. */
export function collectKeyOption(value: string, before: readonly string[] = []): string[] {
  return [...before, value];
}

/** Returns the distinct recipients, or none if neither option is given. @throws UsageError */
export async function readRecipients(
  { recipient = [], recipientsFile = [] }: RecipientOptions,
  terminal: Input,
): Promise<string[]> {
  const given = recipient.map((text, index) => ({
    text: text.trim(),
    origin: recipient.length === 1 ? '--recipient' : `--recipient number ${index + 1}`,
  }));
  const listed = await readKeyFiles(recipientsFile, '--recipients-file', terminal);
  return validate([...given, ...listed], 'recipients', recipientMistakes, async (text) => {
    const encrypter = new (await import('age-encryption')).Encrypter();
    encrypter.addRecipient(text);
    // Only the key exchange rejects a point of low order.
    await encrypter.encrypt('');
  });
}

/** Returns a warning if only some of the recipients are post-quantum keys. */
export function mixedRecipientsWarning(recipients: readonly string[]): string | undefined {
  const classic = recipients.filter((each) => !each.startsWith('age1pq1'));
  if (classic.length === 0 || classic.length === recipients.length) return undefined;
  return `the backup is not safe from a quantum computer, because it has ${count(classic.length, 'classic recipient')} beside the post-quantum ones, and any one key decrypts it. Use only recipients that start with age1pq1`;
}

/** Returns the distinct secret keys in the files. @throws UsageError */
export async function readIdentities(files: readonly string[], terminal: Input): Promise<string[]> {
  const keys = await readKeyFiles(files, '--identity', terminal);
  return validate(keys, 'identities', identityMistakes, async (text) => {
    await (await import('age-encryption')).identityToRecipient(text);
  });
}

async function readKeyFiles(files: readonly string[], option: string, terminal: Input): Promise<Key[]> {
  let keys: Key[] = [];
  for (const file of files) {
    if (secretKey.test(file) && !existsSync(expandHome(file, terminal.env)))
      throw new UsageError(`${option} takes the name of a file, but was given a secret key`);
    // A process cannot open /dev/stdin if that is a socket, or another user's pipe.
    const path = file === '/dev/stdin' ? '-' : file;
    const text = await readText(path, `the keys for ${option}`, terminal);
    const lines = text.split('\n').map((line) => line.trim());
    // age-keygen prints "Public key:" on standard error, which is often saved with the key.
    const entries = lines.filter((line) => line !== '' && !/^#|^Public key: /.test(line));
    const name = path === '-' ? 'standard input' : file;
    if (entries.length === 0)
      throw new UsageError(`${name} has only comments; expected the keys for ${option}`);
    keys = keys.concat(
      entries.map((entry, index) => ({ text: entry, origin: `key ${index + 1} in ${name}` })),
    );
  }
  return keys;
}

/** @param tryKey rejects if the key is invalid */
async function validate(
  keys: readonly Key[],
  plural: string,
  mistakes: Mistakes,
  tryKey: (text: string) => Promise<void>,
): Promise<string[]> {
  const valid = new Set<string>();
  for (const { text, origin } of keys) {
    if (valid.has(text)) continue;
    const [, problem] = mistakes.find(([pattern]) => pattern.test(text)) ?? [];
    if (problem !== undefined) throw new UsageError(`${origin} ${problem}`);
    await tryKey(text).catch(() => {
      // The library's error quotes the key, so it is not passed on.
      throw new UsageError(`${origin} is not a valid age key; check that it was copied whole and unchanged`);
    });
    valid.add(text);
    if (valid.size > maxKeys) throw new UsageError(`there are too many ${plural}; the limit is ${maxKeys}`);
  }
  return [...valid];
}

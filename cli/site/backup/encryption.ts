// Encrypts and decrypts a backup's stream in the age format. The library is loaded on first use.

import type { Identity, Recipient, Stanza } from 'age-encryption';
import { isArmored, removeArmor } from '../../files/age-armor.ts';
import { type Chunks, peek } from '../../files/streams.ts';

const versionLine = 'age-encryption.org/v1\n';
/**
 * The type of the header's first stanza, which distinguishes a backup from a user's other age files without a key. The
 * format requires readers to ignore a stanza of an unknown type.
 */
const markerType = 'slipway-backup';
// This is lower than the library's limit, and fits 100 post-quantum recipients.
/** The age header of an encrypted backup. @limit commands `restore` fails and changes nothing. */
const maxHeaderBytes = 256 << 10;
const formatBytes = 1_024;

/** The message completes "cannot use FILE: ". */
export class DecryptionError extends Error {
  override readonly name = 'DecryptionError';
  readonly reason: 'NO_IDENTITY' | 'WRONG_IDENTITY' | 'UNSUPPORTED' | 'DAMAGED';

  constructor(reason: DecryptionError['reason'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

/** Returns true if a stream is an age file, binary or armored. */
export async function isEncrypted(source: Chunks): Promise<boolean> {
  const { start } = await peek(source, formatBytes);
  return start.toString('latin1').startsWith(versionLine) || isArmored(start);
}

/** Returns true for the first bytes of a file that {@link encrypt} wrote. */
export function isEncryptedBackup(start: Buffer): boolean {
  return start.toString('latin1').startsWith(`${versionLine}-> ${markerType}\n`);
}

/** @throws Error if a recipient is invalid */
export async function* encrypt(source: Chunks, recipients: readonly string[]): Chunks {
  const age = await import('age-encryption');
  // The library exports no parser of recipients, so they are read from a private field.
  const parser = new age.Encrypter();
  for (const recipient of recipients) parser.addRecipient(recipient);
  const parsed: readonly Recipient[] = Reflect.get(parser, 'recipients');
  const encrypter = new age.Encrypter();
  // One recipient returns all the stanzas. A separate marker would count as post-quantum, which the library refuses to
  // mix with a classic key.
  encrypter.addRecipient({
    wrapFileKey: async (fileKey) => {
      const stanzas = await Promise.all(parsed.map((each) => each.wrapFileKey(fileKey)));
      return [new age.Stanza([markerType], new Uint8Array()), ...stanzas.flat()];
    },
  });
  for await (const chunk of await encrypter.encrypt(ReadableStream.from(source))) yield asBuffer(chunk);
}

/**
 * Yields only authenticated bytes, but detects a truncation only at the end.
 *
 * @throws DecryptionError, or the source's system error
 */
export async function* decrypt(source: Chunks, identities: readonly string[]): Chunks {
  const age = await import('age-encryption');
  const decrypter = new age.Decrypter();
  for (const identity of identities) decrypter.addIdentity(identity);
  // The library tries the identities in order, so it reaches this one only if no other has matched.
  const last: Identity = { unwrapFileKey: (stanzas) => Promise.reject(mismatch(stanzas, identities)) };
  decrypter.addIdentity(last);
  try {
    const binary = await toBinary(source);
    for await (const chunk of await decrypter.decrypt(ReadableStream.from(binary))) yield asBuffer(chunk);
  } catch (cause) {
    if (cause instanceof DecryptionError) throw cause;
    if (cause instanceof Error && 'syscall' in cause) throw cause;
    throw new DecryptionError('DAMAGED', 'it is truncated or was altered, so its decryption failed', {
      cause,
    });
  }
}

/** Removes any armor, and checks the size of the header. */
async function toBinary(source: Chunks): Promise<Chunks> {
  const file = await peek(source, formatBytes);
  const binary = isArmored(file.start) ? removeArmor(file.chunks) : file.chunks;
  const { start, chunks } = await peek(binary, maxHeaderBytes);
  if (/\n--- .{43}\n/.test(start.toString('latin1'))) return chunks;
  throw new DecryptionError('DAMAGED', 'its age header is truncated, was altered, or exceeds 256 KiB');
}

function mismatch(stanzas: readonly Stanza[], identities: readonly string[]): DecryptionError {
  const types = stanzas.map(({ args }) => args[0] ?? '');
  const isSupported = types.some((type) => ['X25519', 'mlkem768x25519', markerType].includes(type));
  if (!isSupported)
    return new DecryptionError(
      'UNSUPPORTED',
      'it is encrypted with a passphrase, an SSH key or an age plugin, which is not supported; decrypt it with "age -d" first',
    );
  if (identities.length === 0)
    return new DecryptionError(
      'NO_IDENTITY',
      'it is encrypted; pass the file with its age key as --identity',
    );
  return new DecryptionError(
    'WRONG_IDENTITY',
    'no key in --identity matches its recipients; pass the identity file of a recipient, or use another copy if its header was altered',
  );
}

function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

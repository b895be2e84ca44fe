// Reads the public keys for --ssh-authorized-key.

import { messageOf } from '../../../shared/errors.ts';
import { readTextFile } from '../../../shared/files/text-file.ts';
import { UsageError } from '../../command-error.ts';

/** A file of SSH keys for `user-data`. @limit commands Exit code 2. */
const maxKeyFileBytes = 64 * 1024;

/** A line of authorized_keys: optional options, the type, the key in Base64 and an optional comment. */
const keyLine = /^(?:.*? )??((?:sk-)?(?:ssh|ecdsa)-[\w@.-]+)[ \t]+(AAAA[A-Za-z0-9+/]+=*)(?:[ \t].*)?$/;

/** The format of RFC 4716, which PuTTYgen saves. */
const ssh2Block = /^---- BEGIN SSH2 PUBLIC KEY ----\n(.*?)^---- END SSH2 PUBLIC KEY ----$/gms;

/**
 * Returns the file's keys as lines for authorized_keys. Errors never quote the file, which may be a secret.
 *
 * @throws UsageError unless it contains only public keys, comments and blank lines
 */
export function readSshKeys(path: string): string[] {
  try {
    const text = readTextFile(path, maxKeyFileBytes).replaceAll('\r\n', '\n');
    if (/^(?:-+ ?BEGIN .*PRIVATE KEY|PuTTY-User-Key-File)/m.test(text))
      throw new Error('it contains a private key; pass the public key, which usually ends in .pub');
    const lines = text.replace(ssh2Block, (_block, body: string) => fromSsh2(body)).split('\n');
    const keys = lines.flatMap((untrimmed, index) => {
      const line = untrimmed.trim();
      if (line === '' || line.startsWith('#')) return [];
      const [, type, key = ''] = keyLine.exec(line) ?? [];
      if (type !== undefined && type === typeOf(key) && !/[^\P{Cc}\t]/u.test(line)) return line;
      throw new Error(`line ${index + 1} is not a complete public key, such as "ssh-ed25519 AAAA... name"`);
    });
    if (keys.length === 0) throw new Error('it contains no key');
    return keys;
  } catch (cause) {
    throw new UsageError(`cannot use --ssh-authorized-key ${path}: ${messageOf(cause)}`, { cause });
  }
}

function fromSsh2(body: string): string {
  const key = body.replaceAll('\\\n', '').replace(/^.*:.*$|\s/gm, '');
  return `${typeOf(key)} ${key}`;
}

/** A key is a list of strings with 32-bit lengths, and starts with its type. Returns undefined if it is truncated. */
function typeOf(key: string): string | undefined {
  const bytes = Buffer.from(key, 'base64');
  let [offset, fields] = [0, 0];
  for (; offset + 4 <= bytes.length; fields++) offset += 4 + bytes.readUInt32BE(offset);
  return offset === bytes.length && fields > 1
    ? bytes.toString('latin1', 4, 4 + bytes.readUInt32BE(0))
    : undefined;
}

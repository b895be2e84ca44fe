// Reads webhook secrets, and signs requests according to Standard Webhooks.

import { createHmac } from 'node:crypto';
import { errorCode } from '../../../../shared/errors.ts';
import { maxFileBytes, readTextFileAsync, TextFileError } from '../../../../shared/files/text-file.ts';

/** The message never quotes the file's content. */
export class SecretFileError extends Error {
  override readonly name = 'SecretFileError';
  readonly reason = 'WEBHOOK_SECRET_INVALID';
  /** The setting within the webhook that names the file. */
  readonly setting: string;

  constructor(setting: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.setting = setting;
  }
}

const setting = 'secret_file';
/** The secrets in a webhook's `secret_file`. @limit webhooks A configuration error. */
const maxKeys = 4;
/** The shortest secret in a webhook's `secret_file`, after base64 decoding. @limit webhooks A configuration error. */
const minKeyBytes = 16;
/** The longest secret in a webhook's `secret_file`, after base64 decoding. @limit webhooks A configuration error. */
const maxKeyBytes = 256;
const secretPattern = /^(?:whsec_)?([A-Za-z0-9+/]+)={0,2}$/;
const remedy = 'create a secret with: echo "whsec_$(openssl rand -base64 32)"';

/**
 * Returns the key on each line, ignoring blank lines and comments. Returns none without a path.
 *
 * @throws SecretFileError
 */
export async function readKeys(path: string | undefined): Promise<Buffer[]> {
  if (path === undefined) return [];
  const text = await readTextFileAsync(path, maxFileBytes.credential, { regularOnly: true }).catch(
    (cause: unknown) => {
      if (cause instanceof TextFileError)
        throw new SecretFileError(setting, `${path} ${cause.message}`, { cause });
      // An error that named this path would print the secret.
      if (/whsec_[A-Za-z0-9+/]{20}|[A-Za-z0-9+/]{20}==?$/.test(path))
        throw new SecretFileError(
          setting,
          "expected a path, got a secret; save it to a file and set that file's path",
        );
      throw new SecretFileError(setting, `cannot read ${path}: ${errorCode(cause)}`, { cause });
    },
  );
  const keys = text.split('\n').flatMap((line, index) => {
    const trimmed = line.trim();
    return trimmed === '' || trimmed.startsWith('#')
      ? []
      : [parseKey(trimmed, `line ${index + 1} of ${path}`)];
  });
  if (keys.length === 0) throw new SecretFileError(setting, `${path} has no secret; ${remedy}`);
  if (keys.length > maxKeys)
    throw new SecretFileError(setting, `${path} has ${keys.length} secrets; the limit is ${maxKeys}`);
  return keys;
}

function parseKey(line: string, where: string): Buffer {
  const encoded = secretPattern.exec(line)?.[1];
  if (encoded === undefined || encoded.length % 4 === 1)
    throw new SecretFileError(setting, `${where} is not base64 with an optional whsec_ prefix; ${remedy}`);
  const key = Buffer.from(encoded, 'base64');
  if (key.length < minKeyBytes || key.length > maxKeyBytes) {
    const expected = `expected ${minKeyBytes} to ${maxKeyBytes}`;
    throw new SecretFileError(setting, `${where} is a secret of ${key.length} bytes: ${expected}; ${remedy}`);
  }
  return key;
}

/** @param now Unix milliseconds */
export function signatureHeaders(
  keys: readonly Buffer[],
  id: string,
  body: Buffer,
  now: number,
): Record<string, string> {
  const timestamp = String(Math.floor(now / 1000));
  const sign = (key: Buffer) =>
    `v1,${createHmac('sha256', key).update(`${id}.${timestamp}.`).update(body).digest('base64')}`;
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': keys.map(sign).join(' ') };
}

// Encrypts the values of stored secrets with AES-256-GCM, under a key that is derived from `digest_key_file`.

import {
  createCipheriv,
  createDecipheriv,
  createSecretKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { ignoreErrors } from '../../../../../shared/errors.ts';
import { Secret } from '../../../../../shared/trust/secret.ts';

const algorithm = 'aes-256-gcm';
const nonceBytes = 12;
const tagBytes = 16;
/** Values are padded to a multiple of this, so that the store does not show the length of a password. */
const blockBytes = 128;

/** Returns a short name for the content of `digest_key_file`, which does not help to find the key. */
export function keyIdOf(fileKey: Secret): string {
  return Buffer.from(hkdfSync('sha256', fileKey.reveal(), '', 'slipway key id v1', 6)).toString('hex');
}

/** A sealed value is the base64 of a random nonce, the tag, and the ciphertext of UTF-8 text that is padded with NUL. */
export class SecretCipher {
  readonly keyId: string;
  readonly #key: KeyObject;

  /** @param fileKey the content of `digest_key_file` */
  constructor(fileKey: Secret) {
    const derived = hkdfSync('sha256', fileKey.reveal(), '', 'slipway stored secrets v1', 32);
    this.#key = createSecretKey(Buffer.from(derived));
    this.keyId = keyIdOf(fileKey);
  }

  /**
   * @param value must not contain NUL
   * @param context is authenticated, so that the result opens only under the same name and node
   */
  seal(value: Secret, context: string): string {
    const text = Buffer.from(value.reveal());
    const padded = Buffer.concat([text], Math.ceil(text.length / blockBytes) * blockBytes);
    const nonce = randomBytes(nonceBytes);
    const cipher = createCipheriv(algorithm, this.#key, nonce).setAAD(Buffer.from(context));
    const ciphertext = Buffer.concat([cipher.update(padded), cipher.final()]);
    return Buffer.concat([nonce, cipher.getAuthTag(), ciphertext]).toString('base64');
  }

  /** Returns undefined if the value was sealed with another key or context, or was changed. */
  open(sealed: string, context: string): Secret | undefined {
    const bytes = Buffer.from(sealed, 'base64');
    const padded = ignoreErrors(() => {
      const nonce = bytes.subarray(0, nonceBytes);
      const decipher = createDecipheriv(algorithm, this.#key, nonce, { authTagLength: tagBytes });
      decipher.setAAD(Buffer.from(context));
      decipher.setAuthTag(bytes.subarray(nonceBytes, nonceBytes + tagBytes));
      return Buffer.concat([decipher.update(bytes.subarray(nonceBytes + tagBytes)), decipher.final()]);
    });
    if (padded === undefined) return undefined;
    const end = padded.indexOf(0);
    return new Secret(padded.toString('utf8', 0, end === -1 ? padded.length : end));
  }
}

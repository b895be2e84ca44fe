// Signs OpenSSH host certificates with an Ed25519 key. The format is in OpenSSH's PROTOCOL.certkeys.

import { type KeyObject, randomBytes, sign } from 'node:crypto';
import type { Identity } from '../../../../shared/model/identity.ts';
import { ed25519KeyFromSeed, rawPublicKey } from '../../../../shared/trust/raw-keys.ts';
import {
  formatSshKey,
  type SshPublicKey,
  splitSshStrings,
  sshFingerprint,
  sshStrings,
} from '../../../../shared/trust/ssh.ts';
import { parsePrivateKey } from './local-signer.ts';
import { clockSkewMs } from './signer.ts';

const keyType = 'ssh-ed25519';
const hostCertificate = Buffer.of(0, 0, 0, 2);
const wrongType = 'the key must be Ed25519; create one with ssh-keygen -t ed25519';

/** Reads a key in PKCS#8 or in OpenSSH's own format. @throws Error, which never quotes the text */
export function parseSshAuthority(text: string): KeyObject {
  const [, base64] = /-----BEGIN OPENSSH PRIVATE KEY-----([^-]*)-----END/.exec(text) ?? [];
  const key =
    base64 === undefined ? parsePrivateKey(text, 'the file') : fromOpenSsh(Buffer.from(base64, 'base64'));
  if (key.asymmetricKeyType !== 'ed25519') throw new Error(wrongType);
  return key;
}

/** The layout is in OpenSSH's PROTOCOL.key. */
function fromOpenSsh(bytes: Buffer): KeyObject {
  const body = bytes.subarray('openssh-key-v1\0'.length);
  const header = splitSshStrings(body).slice(0, 3);
  if (header[0]?.toString() !== 'none')
    throw new Error('the key has a passphrase; remove it with ssh-keygen -p');
  // The number of keys follows the header, and two check values precede the private key.
  const [, secret = Buffer.of()] = splitSshStrings(body.subarray(sshStrings(...header).length + 4));
  const [type, , pair = Buffer.of()] = splitSshStrings(secret.subarray(8));
  if (type?.toString() !== keyType) throw new Error(wrongType);
  return ed25519KeyFromSeed(pair.subarray(0, 32));
}

/** Returns the CA's fingerprint, as ssh-keygen shows it for a certificate. */
export function sshFingerprintOf(authority: KeyObject): string {
  return sshFingerprint(sshStrings(keyType, rawPublicKey(authority)));
}

/** Returns the CA's public key as OpenSSH writes it. */
export function sshPublicKeyOf(authority: KeyObject): string {
  return formatSshKey({ type: keyType, fields: [rawPublicKey(authority)] });
}

/**
 * Returns the line of a certificate for the identity and further names. Without a principal, it would be valid for every host.
 *
 * @param validity Unix milliseconds
 */
export function signHostKey(
  authority: KeyObject,
  hostKey: SshPublicKey,
  identity: Identity,
  validity: { readonly now: number; readonly expiresAt: number },
  names: readonly string[] = [],
): string {
  const type = `${hostKey.type}-cert-v01@openssh.com`;
  const times = Buffer.alloc(16);
  times.writeBigUInt64BE(BigInt(Math.floor((validity.now - clockSkewMs) / 1000)));
  times.writeBigUInt64BE(BigInt(Math.floor(validity.expiresAt / 1000)), 8);
  const [nonce, serial] = [randomBytes(32), randomBytes(8)];
  const signed = Buffer.concat([
    sshStrings(type, nonce, ...hostKey.fields),
    serial,
    hostCertificate,
    sshStrings(identity, sshStrings(...new Set([identity, ...names]))),
    times,
    // There are no critical options or extensions, and one field is reserved.
    sshStrings('', '', '', sshStrings(keyType, rawPublicKey(authority))),
  ]);
  const signature = sshStrings(sshStrings(keyType, sign(null, signed, authority)));
  return `${type} ${Buffer.concat([signed, signature]).toString('base64')} ${identity}\n`;
}

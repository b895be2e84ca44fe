// Signs and verifies the proof that a boot belongs to a node key, and computes the key's fingerprint.

import { createHash, type KeyObject, sign, verify } from 'node:crypto';
import { publicKeyFromRaw, rawPublicKey } from './raw-keys.ts';
import { TrustError } from './trust-error.ts';

/** Identifies a node key, as `ssh-keygen -l` would: "SHA256:" and 43 characters of base64. */
export type KeyFingerprint = string & { readonly __brand: 'KeyFingerprint' };

export interface NodeKeyProof {
  /** ed25519, 32 bytes. */
  readonly publicKey: Buffer;
  readonly signature: Buffer;
}

/** The boot that a proof is valid for. */
export interface ProvenBoot {
  readonly identity: string;
  /** Lower-case hex SHA-256 of the boot certificate; empty without TLS. */
  readonly certificateSha256: string;
}

/** The SSH encoding of an ed25519 public key, up to its 32 bytes (RFC 8709). */
const sshPrefix = Buffer.from('\0\0\0\x0bssh-ed25519\0\0\0\x20', 'latin1');

export const fingerprintFormat = '"SHA256:" and 43 characters of base64';

/** @param publicKey 32 bytes */
export function keyFingerprint(publicKey: Uint8Array): KeyFingerprint {
  const hash = createHash('sha256').update(sshPrefix).update(publicKey).digest('base64');
  return `SHA256:${hash.slice(0, -1)}` as KeyFingerprint;
}

/** Accepts the prefix in any case, and base64 padding. Returns undefined if the text is not a fingerprint. */
export function parseFingerprint(text: string): KeyFingerprint | undefined {
  const hash = /^sha256:([A-Za-z0-9+/]{43})=?$/i.exec(text.trim())?.[1];
  return hash === undefined ? undefined : (`SHA256:${hash}` as KeyFingerprint);
}

export function proveNodeKey(boot: ProvenBoot, privateKey: KeyObject): NodeKeyProof {
  return { publicKey: rawPublicKey(privateKey), signature: sign(null, statement(boot), privateKey) };
}

/**
 * The caller must also verify that the peer holds the boot certificate's key.
 *
 * @throws TrustError MALFORMED, SIGNATURE
 */
export function verifyNodeKey({ publicKey, signature }: NodeKeyProof, boot: ProvenBoot): KeyFingerprint {
  // Without a certificate, anyone could replay the proof.
  if (boot.certificateSha256 === '') throw new TrustError('MALFORMED', 'a node key needs a boot certificate');
  const key = publicKeyFromRaw('ed25519', publicKey);
  if (signature.length !== 64 || !verify(null, statement(boot), key, signature))
    throw new TrustError('SIGNATURE', 'the node key has not signed this name and boot certificate');
  return keyFingerprint(publicKey);
}

function statement({ identity, certificateSha256 }: ProvenBoot): Buffer {
  return Buffer.from(`slipway/v1/node-key\n${identity}\n${certificateSha256}`);
}

// Parses a node's keys, server token and certificate, so that they can be matched with each other. Does not
// verify signatures.

import { createPrivateKey, type X509Certificate } from 'node:crypto';
import { decodeJwt } from 'jose';
import { ed25519KeyFromSeed, rawPublicKey } from '../../trust/raw-keys.ts';

/**
 * @param seed the content of server.seed
 * @returns the public key in lower-case hex, or undefined if the seed is malformed
 */
export function publicKeyOfSeed(seed: string): string | undefined {
  if (!/^[0-9a-f]{64}$/.test(seed)) return undefined;
  return rawPublicKey(ed25519KeyFromSeed(Buffer.from(seed, 'hex'))).toString('hex');
}

/**
 * Returns a server token's `public_key` claim in lower case. Returns an empty string if the claim is missing,
 * and undefined if the token is malformed.
 */
export function publicKeyOfToken(token: string): string | undefined {
  try {
    const { public_key: publicKey } = decodeJwt(token.trim());
    return typeof publicKey === 'string' ? publicKey.toLowerCase() : '';
  } catch {
    return undefined;
  }
}

/** Returns a server token's authorisation claims. @throws if the token is malformed */
export function grantsOfToken(token: string): unknown[] {
  const { ou, collectives, pub_subjects: subjects, permissions = {} } = decodeJwt(token);
  return [ou, collectives, subjects, permissions];
}

/** Returns true if the certificate belongs to the private key. Returns false if the key cannot be parsed. */
export function matchesPrivateKey(certificate: X509Certificate, privateKeyPem: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(privateKeyPem));
  } catch {
    return false;
  }
}

// Detects an ed25519 seed that was configured in place of the public key. The two look alike in hex.

import { createPublicKey } from 'node:crypto';
import { decodeToken, verifySignature } from './compact-token.ts';
import { ed25519KeyFromSeed, rawPublicKey } from './raw-keys.ts';
import type { VerificationKey } from './verification-key.ts';

/** Returns whether the supposed public key is actually the seed that signed the token. */
export async function isSignedBySeed(token: string, { key }: VerificationKey): Promise<boolean> {
  if (key.asymmetricKeyType !== 'ed25519') return false;
  try {
    const signer = createPublicKey(ed25519KeyFromSeed(rawPublicKey(key)));
    await verifySignature(decodeToken(token), { key: signer, algorithms: ['EdDSA'] });
    return true;
  } catch {
    return false;
  }
}

// The challenge with which a node proves that it holds its new ed25519 key. The signature covers the
// identity, run ID and nonce, so it cannot be replayed.

import { type KeyObject, sign, verify } from 'node:crypto';
import { publicKeyFromRaw } from './raw-keys.ts';

export interface ChallengeInput {
  readonly identity: string;
  readonly runId: string;
  readonly nonce: Uint8Array;
}

/** @returns the node's signature, 64 bytes */
export function signChallenge(input: ChallengeInput, privateKey: KeyObject): Buffer {
  return sign(null, challenge(input), privateKey);
}

/** Never throws. Returns false for malformed input, such as a wrong length or an invalid curve point. */
export function verifyChallenge(
  input: ChallengeInput,
  publicKey: Uint8Array,
  signature: Uint8Array,
): boolean {
  if (publicKey.length !== 32 || signature.length !== 64) return false;
  try {
    return verify(null, challenge(input), publicKeyFromRaw('ed25519', publicKey), signature);
  } catch {
    return false;
  }
}

function challenge({ identity, runId, nonce }: ChallengeInput): Buffer {
  const lines = ['slipway/v1/ed25519-challenge', identity, runId, Buffer.from(nonce).toString('hex')];
  return Buffer.from(lines.join('\n'), 'utf8');
}

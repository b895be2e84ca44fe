// Generates ed25519 keys in Choria's format: the seed and the public key as 64 hex digits each.

import { generateKeyPairSync } from 'node:crypto';
import { rawPublicKey, rawSeed } from '../../shared/trust/raw-keys.ts';
import { Secret } from '../../shared/trust/secret.ts';

export interface KeyPair {
  /** 64 hex digits. */
  readonly seed: Secret;
  /** 64 hex digits. */
  readonly publicKey: string;
}

export function newKeyPair(): KeyPair {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519');
  return {
    seed: new Secret(rawSeed(privateKey).toString('hex')),
    publicKey: rawPublicKey(publicKey).toString('hex'),
  };
}

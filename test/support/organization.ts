// A test organisation with a fixed issuer chain, and the signing token that lets its provisioner issue tokens.

import { sign } from 'node:crypto';
import { ed25519KeyFromSeed, rawPublicKey } from '../../shared/trust/raw-keys.ts';
import { parseSigningKey, signToken } from '../../shared/trust/signing-key.ts';
import { TrustError } from '../../shared/trust/trust-error.ts';

/** The issue time of all test tokens, in Unix seconds. */
export const issuedAt = 1_750_000_000;

/** The hex seeds of the keys in the chain. */
export const seeds = { organization: seedOf(1), provisioner: seedOf(2), node: seedOf(3) };

function seedOf(number: number): string {
  return Buffer.alloc(32, number).toString('hex');
}

/** Returns the hex public key for a hex seed. */
export function publicOf(seed: string): string {
  return rawPublicKey(ed25519KeyFromSeed(Buffer.from(seed, 'hex'))).toString('hex');
}

/** Signs the text and returns the signature in hex. */
export function signatureBy(seed: string, text: string): string {
  return sign(null, Buffer.from(text), ed25519KeyFromSeed(Buffer.from(seed, 'hex'))).toString('hex');
}

/**
 * Returns the claims of a signing token, which lets its holder issue other tokens.
 *
 * @param organization the signer's hex seed
 * @param holder the holder's hex seed
 * @param id a KSUID whose timestamp is `issuedAt`
 */
export function issuerClaims(organization: string, holder: string, id: string) {
  return {
    callerid: 'provisioner_signer',
    purpose: 'choria_client_id',
    tcs: signatureBy(organization, `${id}.${publicOf(holder)}`),
    public_key: publicOf(holder),
    iss: `I-${publicOf(organization)}`,
    exp: 4_000_000_000,
    nbf: issuedAt,
    iat: issuedAt,
    jti: id,
  };
}

/** The claims of the provisioner's own token. */
export const provisionerClaims = issuerClaims(
  seeds.organization,
  seeds.provisioner,
  '2yY8AB06KFtlxl7ZvFjl4IXobqb',
);

/** Returns the provisioner's signing token with the given claim overrides. */
export function signingToken(overrides: object = {}): Promise<string> {
  return signToken({ ...provisionerClaims, ...overrides }, parseSigningKey(seeds.organization));
}

/** Returns the fault of the TrustError that `attempt` throws, or 'none'. Rethrows other errors. */
export async function faultOf(attempt: () => unknown): Promise<string> {
  try {
    await attempt();
    return 'none';
  } catch (error) {
    if (error instanceof TrustError) return error.fault;
    throw error;
  }
}

// Signs and decodes a server token as the provisioner would, so that cases are compared with the claims actually
// issued.

import { sign } from 'node:crypto';
import { newKsuid } from '../../shared/trust/ksuid.ts';
import { ed25519KeyFromSeed, rawPublicKey } from '../../shared/trust/raw-keys.ts';
import { createServerTokenIssuer, type ServerTokenClaims } from '../../shared/trust/server-token.ts';
import { parseSigningKey, signToken } from '../../shared/trust/signing-key.ts';

const signingSeed = '01'.repeat(32);
const organisationSeed = '02'.repeat(32);

/** The hex public key of the node for which tokens are signed. */
export const nodePublicKey = publicKeyOf('03'.repeat(32));

/** The claims that a helper can influence, under their names in the token. */
export interface MintedClaims {
  readonly ou: string;
  readonly collectives: string[];
  readonly pub_subjects?: string[];
  readonly permissions?: Record<string, boolean>;
  readonly exp: number;
}

/**
 * @param now Unix seconds
 * @param issuerExp the signing token's expiry in Unix seconds, or undefined for a token without a chain
 * @throws Error if the identity, key, purpose or issue time is wrong; a helper must not be able to change these
 */
export async function mintServerToken(
  claims: ServerTokenClaims,
  now: number,
  issuerExp: number | undefined,
): Promise<MintedClaims> {
  const signingToken = issuerExp === undefined ? undefined : await newSigningToken(now, issuerExp);
  const token = await createServerTokenIssuer(signingSeed, signingToken, now).mint(claims, now);
  const { identity, public_key, purpose, iss, tcs, issexp, nbf, iat, jti, ...helperClaims } =
    payloadOf(token);
  const fixed = { identity, public_key, purpose, nbf, iat };
  const expected = {
    identity: claims.identity,
    public_key: nodePublicKey,
    purpose: 'choria_server',
    nbf: now - 300,
    iat: now,
  };
  if (JSON.stringify(fixed) !== JSON.stringify(expected)) {
    throw new Error(`the token has unexpected fixed claims: ${JSON.stringify(fixed)}`);
  }
  return helperClaims;
}

/** Creates the signing token that an organisation issues to a provisioner. */
function newSigningToken(now: number, exp: number): Promise<string> {
  const jti = newKsuid(now);
  const publicKey = publicKeyOf(signingSeed);
  const organisation = ed25519KeyFromSeed(Buffer.from(organisationSeed, 'hex'));
  const claims = {
    purpose: 'choria_client_id',
    tcs: sign(null, Buffer.from(`${jti}.${publicKey}`), organisation).toString('hex'),
    public_key: publicKey,
    iss: `I-${publicKeyOf(organisationSeed)}`,
    exp,
    nbf: now,
    iat: now,
    jti,
  };
  return signToken(claims, parseSigningKey(organisationSeed));
}

function publicKeyOf(seed: string): string {
  return rawPublicKey(ed25519KeyFromSeed(Buffer.from(seed, 'hex'))).toString('hex');
}

function payloadOf(token: string): MintedClaims & Record<string, unknown> {
  return JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString());
}

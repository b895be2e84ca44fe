// Signs the limited provisioning tokens that admins request, with the site's current key, secret and CA.

import { createPublicKey } from 'node:crypto';
import { messageOf } from '../../../../shared/errors.ts';
import { maxFileBytes, readTextFileAsync } from '../../../../shared/files/text-file.ts';
import { authorityToPin } from '../../../../shared/tls/authority-to-pin.ts';
import { parseCertificates } from '../../../../shared/tls/certificate-chain.ts';
import type { TlsMaterial } from '../../../../shared/tls/tls-material.ts';
import { pinOf } from '../../../../shared/trust/ca-pin.ts';
import {
  type LimitedTokenTerms,
  mintLimitedToken,
} from '../../../../shared/trust/mint-provisioning-token.ts';
import { isSameKey } from '../../../../shared/trust/same-key.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import { parseSigningKey, type SigningKey } from '../../../../shared/trust/signing-key.ts';
import type { VerificationKey } from '../../../../shared/trust/verification-key.ts';

/** The provisioner's settings or files do not let it sign a token that the site would accept. */
export class CannotSignError extends Error {
  override readonly name = 'CannotSignError';
  readonly reason = 'CANNOT_SIGN';

  constructor(why: string, options?: ErrorOptions) {
    super(`the provisioner cannot sign a token: ${why}`, options);
  }
}

export interface SignerSources {
  readonly hasNodeKeys: boolean;
  /** The path in jwt_signing_key. */
  readonly keyFile: string | undefined;
  readonly verificationKey: () => Promise<VerificationKey | undefined>;
  /** Returns the provisioning secrets, newest first. */
  readonly secrets: () => readonly Secret[];
  /** Returns undefined without TLS. */
  readonly tls: () => Pick<TlsMaterial, 'caPem' | 'chainToRootPem'> | undefined;
}

/**
 * @param now whole Unix seconds
 * @returns the token in compact form
 * @throws CannotSignError; TrustError if the services would reject the terms
 */
export async function signLimitedToken(
  sources: SignerSources,
  terms: LimitedTokenTerms,
  now: number,
): Promise<string> {
  const tls = sources.tls();
  if (!sources.hasNodeKeys || tls === undefined)
    throw new CannotSignError('node_keys is off, and limited tokens need it; set "node_keys: optional"');
  const [secret] = sources.secrets();
  if (secret === undefined) throw new CannotSignError('it has no provisioning secret; set token_file');
  const key = await matchingKey(sources);
  const authority = authorityToPin(
    parseCertificates(tls.caPem),
    parseCertificates(tls.chainToRootPem),
    now * 1000,
  );
  if (authority === undefined)
    throw new CannotSignError('tls.ca has several CAs, and none of them issued tls.cert');
  return await mintLimitedToken(terms, { secret, pin: pinOf(authority), key }, now);
}

/** Reads the file for each token, so that a replaced key needs no restart. */
async function matchingKey({ keyFile, verificationKey }: SignerSources): Promise<SigningKey> {
  const alternative = 'run "slipway user-data --signing-key FILE" on the site\'s host';
  if (keyFile === undefined)
    throw new CannotSignError(`jwt_signing_key is not set; set it, or ${alternative}`);
  const key = await readTextFileAsync(keyFile, maxFileBytes.credential)
    .then(parseSigningKey)
    .catch((cause: unknown) => {
      throw new CannotSignError(`jwt_signing_key ${keyFile} is unusable: ${messageOf(cause)}`, { cause });
    });
  const expected = await verificationKey();
  if (expected !== undefined && isSameKey(createPublicKey(key.key), expected.key)) return key;
  throw new CannotSignError(
    `jwt_signing_key does not match jwt_verify_cert, so the services would reject the token; ${alternative}`,
  );
}

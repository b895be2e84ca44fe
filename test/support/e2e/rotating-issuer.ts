// Creates issuer keys and signing tokens, for tests that rotate the credentials that sign server tokens.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Ed25519Pair, newEd25519Pair, newSigningToken } from './compact-tokens.ts';

const validSeconds = 90 * 86_400;

/** An issuer's key pair and its signing token. */
export interface Issuer {
  readonly pair: Ed25519Pair;
  readonly token: string;
}

export class RotatingIssuer {
  readonly organisation = newEd25519Pair();
  /** The file paths, keyed by provisioner setting. */
  readonly paths: { readonly jwt_signing_key: string; readonly jwt_signing_token: string };
  /** The hex public keys of all issuers, oldest first. */
  readonly publicKeys: string[] = [];

  /** Creates the first issuer and writes its files to the folder. */
  constructor(folder: string) {
    this.paths = {
      jwt_signing_key: join(folder, 'issuer.seed'),
      jwt_signing_token: join(folder, 'issuer.jwt'),
    };
    const { pair, token } = this.next();
    writeFileSync(this.paths.jwt_signing_key, pair.seed);
    writeFileSync(this.paths.jwt_signing_token, token);
  }

  /** Creates a new issuer without writing its files. */
  next(): Issuer {
    const pair = newEd25519Pair();
    const now = Math.floor(Date.now() / 1000);
    this.publicKeys.push(pair.publicKey);
    return { pair, token: newSigningToken(this.organisation, pair, now + validSeconds, now) };
  }
}

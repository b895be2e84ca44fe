// A test site's key, which signs and verifies provisioning tokens and signs server tokens.

import { randomBytes } from 'node:crypto';
import type { SigningSource, SigningState } from '../../services/provisioner/content/tokens/signing.ts';
import { newKsuid } from '../../shared/trust/ksuid.ts';
import {
  mintProvisioningToken,
  type NewProvisioningToken,
} from '../../shared/trust/mint-provisioning-token.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { createServerTokenIssuer } from '../../shared/trust/server-token.ts';
import { parseSigningKey, signToken } from '../../shared/trust/signing-key.ts';
import { TokenVerifier } from '../../shared/trust/token-verifier.ts';
import { parseVerificationKey, type VerificationKey } from '../../shared/trust/verification-key.ts';
import { issuedAt, issuerClaims, publicOf } from './organization.ts';

export class SiteKeys {
  /** Hex. */
  readonly seed = randomBytes(32).toString('hex');
  /** Hex. */
  readonly publicKey = publicOf(this.seed);
  readonly verificationKey: VerificationKey = parseVerificationKey(this.publicKey);

  /** Returns a provisioning token issued at `now`, in Unix seconds. */
  token(now: number, options: Partial<NewProvisioningToken> = {}): Promise<string> {
    const token = { secret: new Secret('s3cret'), ...options };
    return mintProvisioningToken(token, parseSigningKey(this.seed), Math.floor(now));
  }

  /** Returns a signing token that this site, as the organisation, issues to the key with the given hex seed. */
  signingToken(
    seed: string,
    options: { readonly expiresAt: number; readonly purpose?: string },
  ): Promise<string> {
    const { expiresAt: exp, purpose = 'choria_client_id' } = options;
    const claims = issuerClaims(this.seed, seed, newKsuid(issuedAt));
    return signToken({ ...claims, purpose, exp }, parseSigningKey(this.seed));
  }

  verifier(): TokenVerifier {
    return new TokenVerifier(async () => this.verificationKey, 10);
  }

  /** Signs server tokens with the site's own key. */
  signing(now: number): FakeSigning {
    return new FakeSigning({
      kind: 'USABLE',
      issuer: createServerTokenIssuer(this.seed, undefined, now),
    });
  }
}

/** A signing source whose state the test controls. */
export class FakeSigning implements SigningSource {
  state: SigningState;
  asked = 0;

  constructor(state: SigningState) {
    this.state = state;
  }

  async current(): Promise<SigningState> {
    this.asked += 1;
    return this.state;
  }
}

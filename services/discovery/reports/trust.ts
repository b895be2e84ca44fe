// Authenticates a report by its boot's signature, and authorises it by its node key or its provisioning token.

import type { Clock } from '../../../shared/async/clock.ts';
import { BootKeyCache } from '../../../shared/trust/boot-keys.ts';
import {
  identityProblem,
  limitedTokenNeedsKey,
  type ProvisioningClaims,
} from '../../../shared/trust/provisioning-token.ts';
import {
  type Sender,
  type StreamProof,
  verifyReport,
  verifyStreamProof,
} from '../../../shared/trust/report-envelope.ts';
import type { TokenVerifier } from '../../../shared/trust/token-verifier.ts';
import { TrustError } from '../../../shared/trust/trust-error.ts';
import type { RefusalReason, Refused } from '../model/announcement.ts';
import type { Bindings, Machine } from '../registry/bindings.ts';

/** A signed report. */
export interface Envelope {
  readonly report: Uint8Array;
  /** DER; empty without one. */
  readonly certificate: Uint8Array;
  readonly signature: Uint8Array;
  /** Set for the first report of a call-home stream. */
  readonly proof?: StreamProof | undefined;
}

/** A report whose signature is valid. `sender` is undefined if it is unsigned and that is allowed. */
export interface Signed {
  readonly kind: 'SIGNED';
  readonly sender: Sender | undefined;
}

/** The machine that a report names. */
export interface Claimant extends Machine {
  readonly enrolled?: boolean | undefined;
  readonly probe?: boolean | undefined;
}

/** `token` is undefined if the name is bound to the node's key, or if tokens are not verified. */
export type Trusted = { readonly kind: 'TRUSTED'; readonly token: ProvisioningClaims | undefined } | Refused;

export interface ReportTrustOptions {
  readonly clock: Clock;
  /** The size of the cache of boot keys. */
  readonly maxBoots: number;
  /** If true, a report without a certificate is refused. A report that has one is always verified. */
  readonly certificateNeeded: boolean;
  /** Undefined if tokens are not verified. */
  readonly tokens: Pick<TokenVerifier, 'verify'> | undefined;
  readonly bindings: Pick<Bindings, 'accessOf' | 'refusalOf'>;
}

export class ReportTrust {
  readonly #options: ReportTrustOptions;
  readonly #keys: BootKeyCache;

  constructor(options: ReportTrustOptions) {
    this.#options = options;
    this.#keys = new BootKeyCache(options.clock, options.maxBoots);
  }

  checkSignature({ report, certificate, signature, proof }: Envelope): Signed | Refused {
    if (certificate.length === 0 && signature.length === 0) {
      return this.#options.certificateNeeded
        ? refused('SIGNATURE_INVALID', unsigned)
        : { kind: 'SIGNED', sender: undefined };
    }
    try {
      const sender = verifyReport({ report, certificate, signature }, this.#keys);
      if (proof !== undefined) verifyStreamProof(proof, report, sender.key);
      return { kind: 'SIGNED', sender };
    } catch (error) {
      if (error instanceof TrustError) return refused('SIGNATURE_INVALID', error.message);
      throw error;
    }
  }

  /**
   * @param authorization the values of that metadata
   * @param claimant undefined if the report is invalid, in which case only the token is checked
   */
  async authorise(
    { sender }: Signed,
    authorization: readonly string[],
    claimant: Claimant | undefined,
  ): Promise<Trusted> {
    const { bindings } = this.#options;
    const isBound = claimant !== undefined && bindings.accessOf(claimant) === 'BOUND';
    const trusted: Trusted = isBound
      ? { kind: 'TRUSTED', token: undefined }
      : await this.#checkUnbound(authorization, claimant);
    // Cache the key only now, because any client can sign with a certificate of its own.
    if (trusted.kind === 'TRUSTED' && sender !== undefined)
      this.#keys.use(sender.certificateSha256, sender.key);
    return trusted;
  }

  async #checkUnbound(authorization: readonly string[], claimant: Claimant | undefined): Promise<Trusted> {
    const refusal = claimant && this.#options.bindings.refusalOf(claimant);
    if (refusal === undefined) return await this.#checkToken(authorization, claimant);
    if (refusal.reason !== 'KEY_MISMATCH') return refusal;
    // KEY_MISMATCH would offer the machine for approval, and hide that its token is revoked.
    const checked = await this.#checkToken(authorization, claimant);
    return checked.kind === 'REFUSED' && checked.reason === 'TOKEN_REVOKED' ? checked : refusal;
  }

  async #checkToken(authorization: readonly string[], claimant: Claimant | undefined): Promise<Trusted> {
    const { clock, tokens } = this.#options;
    if (claimant?.probe && claimant.enrolled)
      return refused('KEY_UNKNOWN', "no provisioner has sent the node's key");
    try {
      const token = await tokens?.verify(bearerOf(authorization), clock.now() / 1000);
      return (token && claimant && tokenRefusal(token, claimant)) ?? { kind: 'TRUSTED', token };
    } catch (error) {
      if (!(error instanceof TrustError)) throw error;
      if (claimant?.enrolled && claimant.nodeKey !== undefined)
        return refused(
          'KEY_UNKNOWN',
          `the node is enrolled, but its name is not bound to its key, and ${error.message}`,
        );
      return refused(error.fault === 'REVOKED' ? 'TOKEN_REVOKED' : 'TOKEN_INVALID', error.message);
    }
  }
}

function tokenRefusal(token: ProvisioningClaims, { identity, nodeKey }: Claimant): Refused | undefined {
  const problem = identityProblem(token, identity);
  if (problem !== undefined) return refused('IDENTITY_NOT_ALLOWED', problem);
  return token.isLimited && nodeKey === undefined
    ? refused('TOKEN_INVALID', limitedTokenNeedsKey)
    : undefined;
}

const unsigned =
  'the report is unsigned, but tls.mode of discovery is required; send the boot certificate and a signature';

function bearerOf(authorization: readonly string[]): string {
  const [only, ...more] = authorization;
  const token = /^bearer +(\S+)$/i.exec(only ?? '')?.[1];
  if (token !== undefined && more.length === 0) return token;
  throw new TrustError(
    'MALFORMED',
    only === undefined
      ? 'the report was sent without a provisioning token, which discovery requires (jwt_verify_cert)'
      : 'expected one authorization value of the form "Bearer TOKEN"',
  );
}

function refused(reason: RefusalReason, message: string): Refused {
  return { kind: 'REFUSED', reason, message };
}

// Authenticates a report by its boot's signature and its provisioning token, without parsing its content.

import type { Clock } from '../../../shared/async/clock.js';
import { BootKeyCache } from '../../../shared/trust/boot-keys.js';
import { identityProblem, type ProvisioningClaims } from '../../../shared/trust/provisioning-token.js';
import {
  type Sender,
  type StreamProof,
  verifyReport,
  verifyStreamProof,
} from '../../../shared/trust/report-envelope.js';
import type { TokenVerifier } from '../../../shared/trust/token-verifier.js';
import { TrustError } from '../../../shared/trust/trust-error.js';
import type { Refused } from '../model/announcement.js';

/** A signed report and the values of its `authorization` metadata. */
export interface Envelope {
  readonly report: Uint8Array;
  /** DER; empty without one. */
  readonly certificate: Uint8Array;
  readonly signature: Uint8Array;
  readonly authorization: readonly string[];
  /** Set for the first report of a call-home stream. */
  readonly proof?: StreamProof | undefined;
}

export type Trusted =
  | {
      readonly kind: 'TRUSTED';
      /** Hex SHA-256 of the certificate (DER); empty without one. */
      readonly certificateSha256: string;
      /** Undefined if tokens are not verified. */
      readonly token: ProvisioningClaims | undefined;
    }
  | Refused;

export interface ReportTrustOptions {
  readonly clock: Clock;
  /** The size of the cache of boot keys. */
  readonly maxBoots: number;
  /** If true, a report without a certificate is refused. A report that has one is always verified. */
  readonly certificateNeeded: boolean;
  /** Undefined if tokens are not verified. */
  readonly tokens: Pick<TokenVerifier, 'verify'> | undefined;
}

export class ReportTrust {
  readonly #options: ReportTrustOptions;
  readonly #keys: BootKeyCache;

  constructor(options: ReportTrustOptions) {
    this.#options = options;
    this.#keys = new BootKeyCache(options.clock, options.maxBoots);
  }

  async check(envelope: Envelope): Promise<Trusted> {
    try {
      const sender = this.#signedBy(envelope);
      const token = await this.#checkToken(envelope.authorization);
      if (sender === undefined) return { kind: 'TRUSTED', certificateSha256: '', token };
      const { certificateSha256, key } = sender;
      // Cache the key only after the token check, because any client can sign with a certificate of its own.
      this.#keys.use(certificateSha256, key);
      return { kind: 'TRUSTED', certificateSha256, token };
    } catch (error) {
      if (error instanceof RefusedError) return error.refused;
      throw error;
    }
  }

  /** Returns undefined if the report is unsigned and that is allowed. */
  #signedBy({ report, certificate, signature, proof }: Envelope): Sender | undefined {
    if (certificate.length === 0 && signature.length === 0) {
      if (!this.#options.certificateNeeded) return undefined;
      throw new RefusedError('SIGNATURE_INVALID', unsigned);
    }
    try {
      const sender = verifyReport({ report, certificate, signature }, this.#keys);
      if (proof !== undefined) verifyStreamProof(proof, report, sender.key);
      return sender;
    } catch (error) {
      if (error instanceof TrustError) throw new RefusedError('SIGNATURE_INVALID', error.message);
      throw error;
    }
  }

  async #checkToken(authorization: readonly string[]): Promise<ProvisioningClaims | undefined> {
    const { clock, tokens } = this.#options;
    if (tokens === undefined) return undefined;
    try {
      return await tokens.verify(bearerOf(authorization), clock.now() / 1000);
    } catch (error) {
      if (!(error instanceof TrustError)) throw error;
      throw new RefusedError(error.fault === 'REVOKED' ? 'TOKEN_REVOKED' : 'TOKEN_INVALID', error.message);
    }
  }
}

/** Returns a refusal if the token is restricted to other identities. */
export function identityRefusal(
  token: ProvisioningClaims | undefined,
  identity: string,
): Refused | undefined {
  const message = token && identityProblem(token, identity);
  return message === undefined ? undefined : { kind: 'REFUSED', reason: 'IDENTITY_NOT_ALLOWED', message };
}

const unsigned =
  'the report is unsigned, but tls.mode of discovery is required; send the boot certificate and a signature';

function bearerOf(authorization: readonly string[]): string {
  const [only, ...more] = authorization;
  const token = /^bearer +(\S+)$/i.exec(only ?? '')?.[1];
  if (token !== undefined && more.length === 0) return token;
  throw new RefusedError(
    'TOKEN_INVALID',
    only === undefined
      ? 'the report was sent without a provisioning token, which discovery requires (jwt_verify_cert)'
      : 'expected one authorization value of the form "Bearer TOKEN"',
  );
}

class RefusedError extends Error {
  override readonly name = 'RefusedError';
  readonly refused: Refused;

  constructor(reason: 'SIGNATURE_INVALID' | 'TOKEN_INVALID' | 'TOKEN_REVOKED', message: string) {
    super(message);
    this.refused = { kind: 'REFUSED', reason, message };
  }
}

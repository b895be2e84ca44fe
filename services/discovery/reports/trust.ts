// Whether a report may be believed: that it was signed by the boot that it comes with, and that it came with a
// provisioning token of the site (design, section 4). What the report says is not looked at here.

import type { Clock } from '../../../shared/async/clock.js';
import { BootKeyCache } from '../../../shared/trust/boot-keys.js';
import { type Sender, verifyReport } from '../../../shared/trust/report-envelope.js';
import type { TokenVerifier } from '../../../shared/trust/token-verifier.js';
import { TrustError } from '../../../shared/trust/trust-error.js';
import type { Refused } from '../model/announcement.js';

/** What a node sent, and the values of the `authorization` that came with it. */
export interface Envelope {
  readonly report: Uint8Array;
  /** DER; empty without one. */
  readonly certificate: Uint8Array;
  readonly signature: Uint8Array;
  readonly authorization: readonly string[];
}

export type Trusted =
  | {
      readonly kind: 'TRUSTED';
      /** Hex SHA-256 of the certificate (DER); empty without one. */
      readonly certificateSha256: string;
    }
  | Refused;

export interface ReportTrustOptions {
  readonly clock: Clock;
  /** How many may report at a time. */
  readonly mostBoots: number;
  /** Whether a report without a certificate is refused. One that has a certificate is verified in any case. */
  readonly certificateNeeded: boolean;
  /** Undefined where tokens are not verified. */
  readonly tokens: Pick<TokenVerifier, 'verify'> | undefined;
}

export class ReportTrust {
  readonly #options: ReportTrustOptions;
  readonly #keys: BootKeyCache;

  constructor(options: ReportTrustOptions) {
    this.#options = options;
    this.#keys = new BootKeyCache(options.clock, options.mostBoots);
  }

  async check(envelope: Envelope): Promise<Trusted> {
    try {
      const sender = this.#signedBy(envelope);
      await this.#checkToken(envelope.authorization);
      if (sender === undefined) return { kind: 'TRUSTED', certificateSha256: '' };
      const { certificateSha256, key } = sender;
      // Only now: anybody can make a certificate and sign with it.
      this.#keys.use(certificateSha256, key);
      return { kind: 'TRUSTED', certificateSha256 };
    } catch (error) {
      if (error instanceof RefusedError) return error.refused;
      throw error;
    }
  }

  /** @returns undefined where it is not signed, and need not be */
  #signedBy({ report, certificate, signature }: Envelope): Sender | undefined {
    if (certificate.length === 0 && signature.length === 0) {
      if (!this.#options.certificateNeeded) return undefined;
      throw new RefusedError('SIGNATURE_INVALID', unsigned);
    }
    try {
      return verifyReport({ report, certificate, signature }, this.#keys);
    } catch (error) {
      if (error instanceof TrustError) throw new RefusedError('SIGNATURE_INVALID', error.message);
      throw error;
    }
  }

  async #checkToken(authorization: readonly string[]): Promise<void> {
    const { clock, tokens } = this.#options;
    if (tokens === undefined) return;
    try {
      await tokens.verify(bearerOf(authorization), clock.now() / 1000);
    } catch (error) {
      if (error instanceof TrustError) throw new RefusedError('TOKEN_INVALID', error.message);
      throw error;
    }
  }
}

const unsigned =
  'tls.mode of discovery is required: a report must come with the certificate of its boot and be signed by its key';

function bearerOf(authorization: readonly string[]): string {
  const [only, ...more] = authorization;
  const token = /^bearer +(\S+)$/i.exec(only ?? '')?.[1];
  if (token !== undefined && more.length === 0) return token;
  throw new RefusedError(
    'TOKEN_INVALID',
    only === undefined
      ? 'the report came without a provisioning token, which discovery demands (jwt_verify_cert)'
      : 'the authorization must be one: the word Bearer and a provisioning token',
  );
}

class RefusedError extends Error {
  override readonly name = 'RefusedError';
  readonly refused: Refused;

  constructor(reason: 'SIGNATURE_INVALID' | 'TOKEN_INVALID', message: string) {
    super(message);
    this.refused = { kind: 'REFUSED', reason, message };
  }
}

// Fetches the CA certificate that a node's token pins from discovery, and fetches it again if it stops working.

import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createSecureContext, type TLSSocket } from 'node:tls';
import type { Clock } from '../../async/clock.ts';
import { errorCode, isError } from '../../errors.ts';
import { pemCertificates } from '../../tls/certificate-chain.ts';
import { clientHandshake, minVersion, presentedChain } from '../../tls/handshake.ts';
import { type CaPin, pinnedAuthorities } from '../../trust/ca-pin.ts';
import { certificateSha256 } from '../../trust/report-envelope.ts';

export interface PinnedCaOptions extends CaPin {
  /** The certificates (PEM) that an earlier process learned. */
  readonly cachedPem?: string | undefined;
  /** Receives the pinned certificates (PEM) once they have verified discovery, before a report is sent. */
  readonly onLearned?: (caPem: string) => void;
}

/** Longer than any realistic chain. */
const maxChainLength = 16;

export class PinnedCa {
  readonly #options: PinnedCaOptions;
  readonly #pin: CaPin;
  #pem: string | undefined;
  /** True at first even with a cache, so that a restart picks up a renewal before the cached CA expires. */
  #isStale = true;

  constructor(options: PinnedCaOptions) {
    this.#options = options;
    this.#pin = { caSha256: options.caSha256.toLowerCase(), caKeySha256: options.caKeySha256 };
    this.#pem = options.cachedPem;
  }

  /** The certificates to trust, or undefined if they must be fetched first. */
  get pem(): string | undefined {
    return this.#isStale ? undefined : this.#pem;
  }

  /**
   * Reads the peer's chain on an unverified connection, which it then closes.
   *
   * @returns the pinned certificates (PEM)
   * @throws Error if the peer presents none and none is known
   */
  async fetch(socket: Socket, clock: Clock, timeoutMs: number): Promise<string> {
    let pem = '';
    const secured = await clientHandshake(socket, {
      clock,
      timeoutMs,
      tls: { secureContext: createSecureContext({ minVersion, ca: [] }), rejectUnauthorized: false },
      verify: (peer) => {
        pem = this.#select(sentCertificates(peer));
      },
    });
    secured.destroy();
    return pem;
  }

  /** Records that these certificates verified discovery. Only then are they kept, because anyone can copy a key. */
  verified(pem: string): void {
    this.#isStale = false;
    if (pem === this.#pem) return;
    this.#pem = pem;
    this.#options.onLearned?.(pem);
  }

  /** Records a failed handshake. After a certificate error, the CA may have been renewed. */
  failed(error: unknown): void {
    const code = errorCode(isError(error) ? error.cause : undefined) ?? '';
    if (/CERT|SIGNATURE/.test(code)) this.#isStale = true;
  }

  #select(sent: readonly X509Certificate[]): string {
    const { caSha256, caKeySha256 } = this.#pin;
    const isOriginal = ({ raw }: X509Certificate) => certificateSha256(raw) === caSha256;
    // The original identifies the key even after discovery has stopped presenting it.
    const known = pemCertificates(this.#pem ?? '').map((pem) => new X509Certificate(pem));
    const pinned = pinnedAuthorities([...sent, ...known.filter(isOriginal)], this.#pin);
    if (pinned.length > 0) return [...new Set(pinned.map(String))].join('');
    if (this.#pem !== undefined) return this.#pem;
    if (sent.some(isOriginal)) {
      throw new Error(`the certificate with the hash ${caSha256} is not a CA certificate`);
    }
    const orKey = caKeySha256 ? `, and no CA with the key hash ${caKeySha256}` : '';
    throw new Error(`the peer presents no certificate with the hash ${caSha256}${orKey}`);
  }
}

/** `presentedChain` follows issuers, so it omits the second of two intermediates with the same key. */
function sentCertificates(socket: TLSSocket): X509Certificate[] {
  const chain = presentedChain(socket).map((der) => new X509Certificate(der));
  let next = socket.getPeerX509Certificate();
  for (let count = 0; next !== undefined && count < maxChainLength; count++) {
    chain.push(next);
    next = next.issuerCertificate;
  }
  return chain;
}

// Provides the site's CA, which verifies both discovery and the provisioner. If only the token's pin is
// configured, the certificate comes from discovery and is cached, so that a configured node can
// authenticate the provisioner while discovery is down.

import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RegistryAnchor } from '../../shared/grpc/client/service-credentials.js';
import type { Logger } from '../../shared/telemetry/logger.js';
import { pemCertificates } from '../../shared/tls/certificate-chain.js';
import { type CaPin, pinnedAuthorities } from '../../shared/trust/ca-pin.js';
import type { Credentials } from './credentials.js';

export class SiteCa {
  readonly #cacheFile: string;
  readonly #pin: CaPin;
  readonly #configuredPem: string | undefined;
  readonly #log: Logger;
  #pem: string | undefined;

  constructor({ caPem, pin }: Credentials, stateDir: string, log: Logger) {
    this.#cacheFile = join(stateDir, 'site-ca.pem');
    this.#pin = { caSha256: pin.caSha256, caKeySha256: pin.caKeySha256 };
    this.#configuredPem = caPem;
    this.#log = log;
    this.#pem = caPem ?? this.#readCache();
  }

  /** Undefined until the pinned certificate has been fetched from discovery. */
  get pem(): string | undefined {
    return this.#pem;
  }

  /** The trust anchor for connections to discovery. */
  get anchor(): RegistryAnchor {
    if (this.#configuredPem !== undefined) return { kind: 'CA', caPem: this.#configuredPem };
    return { kind: 'HASH', ...this.#pin, cachedPem: this.#pem, onLearned: (pem) => this.#store(pem) };
  }

  /** A missing or damaged cache, or one that belongs to another token, is a cache miss. */
  #readCache(): string | undefined {
    try {
      const cached = pemCertificates(readFileSync(this.#cacheFile, 'utf8')).map(
        (pem) => new X509Certificate(pem),
      );
      return pinnedAuthorities(cached, this.#pin).join('') || undefined;
    } catch {
      return undefined;
    }
  }

  #store(pem: string): void {
    this.#pem = pem;
    try {
      writeFileSync(this.#cacheFile, pem);
    } catch (error) {
      this.#log.warn(
        { event: 'ca_cache_failed', err: error },
        "cannot cache the site's CA; it will be fetched again at the next start",
      );
    }
  }
}

// Provides the site's CAs, which verify both discovery and the provisioner. They come from the last accepted CA
// statement, or else from the `ca` file or the token's pin. A pinned certificate comes from discovery and is cached,
// so that a configured node can authenticate the provisioner while discovery is down.

import type { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RegistryAnchor } from '../../grpc/client/service-credentials.ts';
import { memoizeLast } from '../../memoize-last.ts';
import type { CheckIn } from '../../model/check-in.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { parseCertificates } from '../../tls/certificate-chain.ts';
import { hasPin, keySha256, pinnedAuthorities, pinOf } from '../../trust/ca-pin.ts';
import { type CaStatement, isSignedBy, keysOf, maxCas } from '../../trust/ca-statement.ts';
import type { CaPins } from '../state/node-key.ts';
import { readStatedTrust, type StatedTrust, writeStatedTrust } from './stated-trust.ts';

/** The CAs that the node's own files name. */
export interface LocalTrust {
  /** The token's pins. Undefined without a token. */
  readonly claims: CaPins | undefined;
  /** From the token, or else from the enrolment. */
  readonly pin: CaPins;
  /** The certificates in the `ca` file. If undefined, the token pins the CA. */
  readonly caPem: string | undefined;
}

const cacheFile = 'site-ca.pem';

export class SiteCa {
  readonly #stateDir: string | undefined;
  readonly #log: Pick<Logger, 'info' | 'warn'>;
  readonly #listeners: (() => void)[] = [];
  readonly #keysOf = memoizeLast((pem: string) => keysOf(parseCertificates(pem)).slice(0, maxCas));
  #credentials: LocalTrust;
  #stored: StatedTrust | undefined;
  /** The stored trust, unless none of the locally configured CAs is in its history, as at another site. */
  #related: StatedTrust | undefined;
  /** Undefined unless a statement decides the CAs. */
  #statedPem: string | undefined;
  #localPem: string | undefined;

  /**
   * @param stateDir if undefined, nothing is stored
   * @throws StartError if the stored trust is damaged
   */
  constructor(credentials: LocalTrust, stateDir: string | undefined, log: Pick<Logger, 'info' | 'warn'>) {
    this.#stateDir = stateDir;
    this.#log = log;
    this.#credentials = credentials;
    this.#stored = stateDir === undefined ? undefined : readStatedTrust(stateDir);
    this.use(credentials);
  }

  /** Undefined until the pinned certificate has been fetched from discovery. */
  get pem(): string | undefined {
    return this.#statedPem ?? this.#localPem;
  }

  /** The trust anchor for connections to discovery. It follows later statements, but not other credentials. */
  get anchor(): RegistryAnchor {
    const { caPem, pin } = this.#credentials;
    const replacement = () => this.#statedPem;
    if (caPem !== undefined) return { kind: 'CA', caPem, replacement };
    const { caSha256, caKeySha256 } = pin;
    const onLearned = (pem: string) => this.#cache(pem);
    return { kind: 'HASH', caSha256, caKeySha256, cachedPem: this.#localPem, onLearned, replacement };
  }

  /** The state to report in check-ins. */
  get trust(): Pick<CheckIn, 'trustedCas' | 'caStatement'> {
    return { trustedCas: this.#keysOf(this.pem ?? ''), caStatement: this.#related?.number ?? 0 };
  }

  /** The token's pins, or the enrolment's if both name this site, because other pins end the enrolment. */
  enrolmentPins(enrolment: CaPins | undefined): CaPins | undefined {
    const { claims } = this.#credentials;
    const isKnown = (pin: CaPins) => !hasPin(pin) || this.#isInHistory(pin);
    const isSameSite = this.#related && claims && enrolment && isKnown(claims) && isKnown(enrolment);
    const isRenewal = claims?.caKeySha256 && claims.caKeySha256 === enrolment?.caKeySha256;
    return isSameSite || isRenewal ? enrolment : claims;
  }

  /** Calls the listener each time that statements have been accepted. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Switches to other credentials. A CA that is outside the history overrides the statements. */
  use(credentials: LocalTrust): void {
    this.#credentials = credentials;
    this.#localPem = credentials.caPem ?? this.#readCache();
    const configured = parseCertificates(credentials.caPem ?? '');
    const pins = configured.length > 0 ? configured.map(pinOf) : [credentials.pin];
    const known = pins.filter((pin) => this.#isInHistory(pin));
    this.#related = known.length > 0 ? this.#stored : undefined;
    const stated = known.length === pins.length ? this.#stored?.cas : undefined;
    // The `ca` file can still supply a renewed certificate for a stated key.
    const renewals = configured.filter((each) => keysOf(stated ?? []).includes(keySha256(each)));
    this.#statedPem = stated && [...new Set([...stated, ...renewals].map(String))].join('');
  }

  /**
   * Accepts, in order, each statement that is newer than the last accepted one and signed by a trusted CA.
   *
   * @returns true if it accepted any
   * @throws file system errors, after which nothing has changed
   */
  apply(statements: readonly CaStatement[]): boolean {
    let number = this.#related?.number ?? 0;
    let cas: readonly X509Certificate[] = parseCertificates(this.pem ?? '');
    // A machine from an old image has only its pin, and discovery no longer presents that CA.
    if (cas.length === 0)
      cas = pinnedAuthorities(
        statements.flatMap((each) => each.cas),
        this.#credentials.pin,
      );
    const pins = [this.#credentials.pin, ...cas.map(pinOf)];
    for (const statement of statements) {
      if (statement.number <= number || !isSignedBy(statement, cas)) continue;
      ({ number, cas } = statement);
      pins.push(...cas.map(pinOf));
    }
    if (number === (this.#related?.number ?? 0)) return false;
    const history = [...new Set([...(this.#related?.history ?? []), ...pins.flatMap(hashesOf)])];
    if (this.#stateDir !== undefined) writeStatedTrust(this.#stateDir, { number, cas, history });
    this.#stored = { number, cas, history };
    this.use(this.#credentials);
    this.#log.info(
      { event: 'ca_statement_accepted', statement: number, trusted_cas: keysOf(cas) },
      "accepted a statement that changes the site's CAs",
    );
    for (const listener of this.#listeners) listener();
    return true;
  }

  #isInHistory(pin: CaPins): boolean {
    return hashesOf(pin).some((hash) => this.#stored?.history.includes(hash));
  }

  /** A missing or damaged cache, or one that belongs to another token, is a cache miss. */
  #readCache(): string | undefined {
    try {
      const pem = this.#stateDir ? readFileSync(join(this.#stateDir, cacheFile), 'utf8') : this.#localPem;
      return pinnedAuthorities(parseCertificates(pem ?? ''), this.#credentials.pin).join('') || undefined;
    } catch {
      return undefined;
    }
  }

  #cache(pem: string): void {
    this.#localPem = pem;
    try {
      if (this.#stateDir !== undefined) writeFileSync(join(this.#stateDir, cacheFile), pem);
    } catch (error) {
      this.#log.warn(
        { event: 'ca_cache_failed', err: error },
        "cannot cache the site's CA; it will be fetched again at the next start",
      );
    }
  }
}

function hashesOf({ caSha256, caKeySha256 }: CaPins): string[] {
  return [caSha256, caKeySha256].filter((hash) => hash !== '');
}

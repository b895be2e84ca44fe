// Decides which certificates enter the list of operators, and gives each its state. An entry always comes from a
// certificate that a trusted CA has signed, so no caller can attach a name to another person's key.
//
// The provisioner learns of a certificate from a command on the site's host, from `certs/operators/` beside its
// `tls.ca`, or from the certificate's first call. A revocation by name covers only the certificates that it knows.
// The state of an entry is `valid`, `expired`, `revoked` or `ca-dropped`, which means that `tls.ca` no longer has its
// CA.

import { X509Certificate } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { type Clock, waitAtMost } from '../../../../shared/async/clock.ts';
import { ignoreErrors, messageOf } from '../../../../shared/errors.ts';
import type { Authenticator } from '../../../../shared/grpc/server/access.ts';
import { type AuthContext, holderName } from '../../../../shared/grpc/server/peer-name.ts';
import { memoizeLast } from '../../../../shared/memoize-last.ts';
import { hasIssued, parseCertificates } from '../../../../shared/tls/certificate-chain.ts';
import { readCertificate } from '../../../../shared/tls/certificate-facts.ts';
import type { RevokedKeys } from '../../../../shared/tls/revoked-keys.ts';
import { personRoleOf, type RolesOf } from '../../../../shared/tls/roles.ts';
import { keySha256 } from '../../../../shared/trust/ca-pin.ts';
import type { ListedOperator, OperatorCertificate, OperatorState } from '../../model/operator-certificate.ts';
import type { IssuedFiles } from './issued-files.ts';
import type { KnownCertificates } from './known-certificates.ts';

export interface OperatorDirectoryOptions {
  readonly known: KnownCertificates;
  readonly files: Pick<IssuedFiles, 'readChanged' | 'reset'>;
  /** Returns the current content of `tls.ca`. */
  readonly caPem: () => string;
  readonly rolesOf: RolesOf;
  readonly revoked: Pick<RevokedKeys, 'has'>;
  readonly clock: Clock;
}

/** Shorter than the timeout of a call between members. */
const storeWaitMs = 2_000;
const maxCachedCallers = 1_000;

export class OperatorDirectory {
  readonly #options: OperatorDirectoryOptions;
  /** By the certificate's hash. */
  readonly #callers = new LRUCache<string, { readonly described: OperatorCertificate | undefined }>({
    max: maxCachedCallers,
  });
  /** Returns the CAs in a PEM text, each with the hash of its key. */
  readonly #authoritiesIn = memoizeLast((pem: string) =>
    parseCertificates(pem).map((certificate) => ({ certificate, keyHash: keySha256(certificate) })),
  );
  /** The CAs with which the files were checked. */
  #filesCaPem = '';

  constructor(options: OperatorDirectoryOptions) {
    this.#options = options;
  }

  get size(): KnownCertificates['size'] {
    return this.#options.known.size;
  }

  /** Returns the certificates as of the last sync, and those that this member has added since. */
  list(): ListedOperator[] {
    return this.#options.known.all.map((each) => ({ ...each, state: this.#stateOf(each) }));
  }

  /** Returns an authenticator that also notes each caller that it accepts. */
  observing(authenticator: Authenticator): Authenticator {
    return {
      rolesOf: (context) => {
        const roles = authenticator.rolesOf(context);
        this.#noteCaller(context);
        return roles;
      },
    };
  }

  /** Adds a certificate if a CA in `tls.ca` has signed it for an admin, an operator or a viewer. Returns false otherwise. */
  addIssued(certificate: X509Certificate, by?: string): boolean {
    const described = this.#describe(certificate);
    if (described?.issuerKeyHash === undefined) return false;
    this.#options.known.add(described, by);
    return true;
  }

  /** Adds the certificates in the site's files. Never rejects. */
  async readFiles(): Promise<void> {
    const { files, caPem } = this.#options;
    // A certificate of a new CA can be written before that CA is loaded.
    if (this.#filesCaPem !== caPem()) files.reset();
    this.#filesCaPem = caPem();
    for (const certificate of await files.readChanged()) this.addIssued(certificate);
  }

  /** See {@link KnownCertificates.poll}. @throws the store's error */
  poll(): Promise<void> {
    return this.#options.known.poll();
  }

  /** Syncs with the store, but waits only briefly. Returns the cause if that has not succeeded. */
  async syncBriefly(): Promise<string | undefined> {
    const { known, clock } = this.#options;
    let failure: string | undefined = 'no response yet';
    const syncing = known
      .sync()
      .then(() => undefined, messageOf)
      .then((result) => {
        failure = result;
      });
    await waitAtMost(clock, storeWaitMs, syncing);
    return failure;
  }

  /** The TLS handshake has verified the chain, which can have intermediates that `tls.ca` lacks. */
  #noteCaller({ sslPeerCertificate: peer }: AuthContext): void {
    if (peer === undefined) return;
    const { known, clock } = this.#options;
    const cached = this.#callers.get(peer.fingerprint256) ?? {
      described: this.#describe(new X509Certificate(peer.raw)),
    };
    this.#callers.set(peer.fingerprint256, cached);
    if (cached.described !== undefined) known.add({ ...cached.described, lastUsedAt: clock.now() });
  }

  /** Returns undefined for a CA, a service, and a certificate that is malformed or gives no access. */
  #describe(certificate: X509Certificate): OperatorCertificate | undefined {
    const { rolesOf, caPem } = this.#options;
    return ignoreErrors(() => {
      const { names, usages, notBefore, notAfter } = readCertificate(certificate);
      const role = personRoleOf(names, rolesOf);
      if (role === 'service' || role === '' || certificate.ca || !usages.has('clientAuth')) return undefined;
      const issuer = this.#authoritiesIn(caPem()).find((each) => hasIssued(each.certificate, certificate));
      return {
        name: holderName(certificate),
        role,
        keyHash: keySha256(certificate),
        issuerKeyHash: issuer?.keyHash,
        validFrom: notBefore,
        expiresAt: notAfter,
      };
    });
  }

  #stateOf({ keyHash, issuerKeyHash, expiresAt }: OperatorCertificate): OperatorState {
    const { revoked, caPem, clock } = this.#options;
    if (revoked.has(keyHash)) return 'REVOKED';
    if (expiresAt < clock.now()) return 'EXPIRED';
    if (issuerKeyHash === undefined) return 'VALID';
    return this.#authoritiesIn(caPem()).some((each) => each.keyHash === issuerKeyHash)
      ? 'VALID'
      : 'CA_DROPPED';
  }
}

// The simulated site's keys, tokens and default helper reply.

import { createPublicKey, X509Certificate } from 'node:crypto';
import { Secret } from '../../../shared/trust/secret.ts';
import { createServerTokenIssuer, type ServerTokenIssuer } from '../../../shared/trust/server-token.ts';
import { makeAuthority, makeCertificate, type TestCertificate } from '../../support/certificates.ts';
import { SiteKeys } from '../../support/site-keys.ts';

/** The fields of the helper's input that the simulation uses. */
export interface HelperInput {
  readonly identity: string;
  readonly csr: { readonly csr: string; readonly public_key: string } | null;
  readonly ed25519_pubkey: { readonly public_key: string } | null;
  /** JSON text. */
  readonly inventory: string;
}

/** Returns the helper's reply for a node. */
export type Decide = (input: HelperInput) => object | Promise<object>;

export class Site {
  readonly keys: SiteKeys;
  readonly secret: Secret;
  /** The provisioning token that all nodes share. */
  readonly token: Secret;
  /** Takes its place in a site with node keys. */
  readonly oneUseToken: Secret;
  /** Lets a new machine take over a bound name. */
  readonly rebindableToken: Secret;
  readonly issuer: ServerTokenIssuer;
  readonly #authority: TestCertificate;
  readonly #notAfter: Date;

  private constructor(
    keys: SiteKeys,
    [token, oneUseToken, rebindableToken]: readonly [string, string, string],
    authority: TestCertificate,
    now: number,
  ) {
    this.keys = keys;
    this.secret = new Secret('s3cret');
    this.token = new Secret(token);
    this.oneUseToken = new Secret(oneUseToken);
    this.rebindableToken = new Secret(rebindableToken);
    this.issuer = createServerTokenIssuer(keys.seed, undefined, now);
    this.#authority = authority;
    this.#notAfter = new Date((now + 30 * 86_400) * 1000);
  }

  /** @param now Unix seconds */
  static async open(now: number): Promise<Site> {
    const keys = new SiteKeys();
    const tokens = await Promise.all([
      keys.token(now),
      keys.token(now, { maxUses: 1 }),
      keys.token(now, { isRebindable: true, identities: ['*.example.net'] }),
    ]);
    return new Site(keys, tokens, await makeAuthority(), now);
  }

  /** Configures the node, and issues a certificate if it sent a CSR. */
  readonly defaultReply: Decide = async ({ identity, csr }) => {
    const configuration = { identity, 'plugin.choria.server.provision': 'false' };
    if (csr === null) return { configuration };
    const certificate = await this.#certify(csr.public_key, identity);
    return { configuration, certificate, ca: this.#authority.certificatePem };
  };

  async #certify(publicKeyPem: string, name: string): Promise<string> {
    const spki = createPublicKey(publicKeyPem).export({ format: 'der', type: 'spki' });
    const { subtle } = globalThis.crypto;
    const algorithm = { name: 'ECDSA', namedCurve: 'P-256' };
    const publicKey = await subtle.importKey('spki', spki, algorithm, true, ['verify']);
    const keys = { publicKey, privateKey: this.#authority.keys.privateKey };
    const made = await makeCertificate({ name, keys, issuer: this.#authority, notAfter: this.#notAfter });
    return new X509Certificate(made.certificatePem).toString();
  }
}

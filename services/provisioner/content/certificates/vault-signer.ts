// Signs through the PKI secrets engine of Vault or OpenBao, and finds the issuer that its role uses.

import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { newCsr } from '../../../../shared/agent/core/own-keys.ts';
import { type Clock, systemClock } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { containsAuthority, expiryOf } from '../../../../shared/tls/certificate-chain.ts';
import type { VaultSettings } from '../../model/certificate-settings.ts';
import { isRejection, minRemainingMs, type Signer, SignerError, type SigningRequest } from './signer.ts';
import { VaultClient, VaultError } from './vault-client.ts';
import { assertServerAuth, datesProblem, otherRootsOf, selectChain } from './verify.ts';

type Certificates = readonly X509Certificate[];

/** Vault stores each test certificate, so they are rare. */
const testIntervalMs = 10 * 60_000;
const noSubject = {
  commonName: '',
  country: '',
  province: '',
  locality: '',
  organization: '',
  organizationalUnit: '',
};

export class VaultSigner implements Signer {
  readonly setting = 'certificates.vault';
  readonly isRemote = true;
  readonly client: VaultClient;
  chain: Certificates | undefined;
  otherRoots: Certificates = [];
  readonly #settings: VaultSettings;
  readonly #trusted: () => Certificates;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #requiresServerAuth: boolean;
  /** The CAs that came with the last signed certificate. */
  #lastIssuers: Certificates | undefined;
  /** The time of the last test certificate, and the engine's issuers at that time. */
  #lastTest = { at: 0, engine: '' };

  /** @param trusted returns the certificates of tls.ca */
  constructor(
    settings: VaultSettings,
    trusted: () => Certificates = () => [],
    clock: Pick<Clock, 'now'> = systemClock,
    requiresServerAuth = false,
  ) {
    this.client = new VaultClient(settings);
    this.#settings = settings;
    this.#trusted = trusted;
    this.#clock = clock;
    this.#requiresServerAuth = requiresServerAuth;
  }

  /** Needs the token only if the engine has several issuers. */
  async authorities(): Promise<Certificates> {
    const { client } = this;
    const byDefault = await client.certificates('cert/ca_chain').catch(ignoreStatus(400, 500));
    // Before version 1.11, an engine had one issuer and no list.
    const list = await client.call('issuers?list=true').catch(ignoreStatus(403, 404, 405));
    const signers = Object.values(list?.key_info ?? {}).filter(({ key_id }) => key_id !== '');
    if (byDefault && signers.length <= 1) return this.#adopt(byDefault);
    const role = await client
      .call(`roles/${this.#settings.role}`, undefined, true)
      .catch(ignoreStatus(403, 404));
    if (!role?.issuer_ref)
      return this.#adopt(await this.#issuersByTest(`${JSON.stringify(list)}${byDefault}`));
    return this.#adopt(await client.certificates(`issuer/${encodeURIComponent(role.issuer_ref)}/json`));
  }

  /** Makes the next `authorities` call look up the role's issuer again. */
  async refresh(): Promise<void> {
    this.#lastTest.at = 0;
  }

  /** Checks the token and the role without signing: Vault rejects an empty CSR only after those. @throws SignerError */
  async checkAccess(): Promise<void> {
    await this.#request('', [], { ttl: '1s' }).catch(ignoreRejection);
  }

  async sign({ csrPem, names, lifetimeMs }: SigningRequest): Promise<Certificates> {
    // `not_after` overrides the role's max_ttl, so it is sent only once the TTL has proved too long.
    const until = (end: number) =>
      this.#request(csrPem, names, { not_after: new Date(end).toISOString().replace(/\.\d+/, '') });
    const ttl = `${Math.floor(lifetimeMs / 1000)}s`;
    const signed = await this.#request(csrPem, names, { ttl }).catch((error: unknown) => {
      const end = Date.parse(/expiration of the CA certificate at (\S+Z)/.exec(messageOf(error))?.[1] ?? '');
      if (end > this.#clock.now() + 2 * minRemainingMs) return until(end);
      throw error;
    });
    const issuers = signed.slice(1);
    if (issuers.length === 0) return signed;
    const known = this.chain ?? [];
    const isKnown =
      issuers.every((each) => containsAuthority([each], known)) &&
      containsAuthority(issuers, known.slice(0, 1));
    const chain = isKnown ? known : this.#adopt(issuers);
    // Vault ignores the expiry of the issuer's own issuers.
    const outlivesChain = expiryOf(signed.slice(0, 1)) > expiryOf(chain);
    return outlivesChain && !datesProblem(chain, this.#clock.now()) ? until(expiryOf(chain)) : signed;
  }

  /** Signs a certificate that has no name and lasts a second, unless that was done recently for the same issuers. */
  async #issuersByTest(engine: string): Promise<Certificates> {
    const at = this.#clock.now();
    const hasChanged = this.#lastTest.engine !== engine;
    if (hasChanged) this.#lastIssuers = undefined;
    if (hasChanged || Math.abs(at - this.#lastTest.at) >= testIntervalMs) {
      const { csrPem } = await newCsr(noSubject, undefined, 'ec');
      await this.#request(csrPem, [], { ttl: '1s' }).catch(ignoreRejection);
      this.#lastTest = { at, engine };
    }
    if (this.#lastIssuers) return this.#lastIssuers;
    const { mount, role } = this.#settings;
    throw new SignerError(
      'REJECTED',
      `cannot determine which issuer the role uses; allow the token to read ${mount}/roles/${role}, or set require_cn=false in the role`,
    );
  }

  async #request(csr: string, names: readonly string[], validity: object): Promise<Certificates> {
    const dnsNames = names.filter((name) => isIP(name) === 0);
    const signed = await this.client.certificates(`sign/${this.#settings.role}`, {
      csr,
      common_name: dnsNames[0],
      alt_names: dnsNames.join(),
      ip_sans: names.filter((name) => isIP(name) !== 0).join(),
      exclude_cn_from_sans: dnsNames.length > 1,
      format: 'pem',
      ...validity,
    });
    this.#lastIssuers = signed.slice(1);
    return signed;
  }

  #adopt(certificates: Certificates): Certificates {
    // Vault stops at the end of the issuer's own certificate, even if a copy lasts longer.
    const chain = selectChain(certificates.slice(0, 1), certificates, this.#trusted(), this.#clock.now());
    if (this.#requiresServerAuth) assertServerAuth(chain);
    this.chain = chain;
    this.otherRoots = otherRootsOf(certificates, [...this.chain, ...this.#trusted()]);
    return this.chain;
  }
}

function ignoreStatus(...statuses: number[]): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof VaultError && statuses.includes(error.status))) throw error;
  };
}

function ignoreRejection(error: unknown): void {
  if (!isRejection(error)) throw error;
}

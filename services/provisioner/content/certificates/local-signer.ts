// The built-in signer: a root or an intermediate CA whose certificate and key are files.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Clock } from '../../../../shared/async/clock.ts';
import { expiryOf, hasKeyOf, parseCertificates } from '../../../../shared/tls/certificate-chain.ts';
import { newSerial, signingAlgorithmOf } from '../../../../shared/trust/issue-certificate.ts';
import { leafTemplate, type SignLeaf } from './leaf-template.ts';
import { restrictsSubjects, usagesOf } from './path-rules.ts';
import { clockSkewMs, type Signer, SignerError, type SigningRequest } from './signer.ts';
import { datesProblem, otherRootsOf, selectChain } from './verify.ts';

export interface LocalAuthority {
  /** The CA's certificate, then its issuers. */
  readonly chain: readonly X509Certificate[];
  /** The file's other roots, which nodes must trust while the CA is being replaced. */
  readonly otherRoots: readonly X509Certificate[];
  /** When another certificate in the file becomes valid, and may give a better chain. Unix milliseconds. */
  readonly staleAt: number;
  readonly signLeaf: SignLeaf;
}

/** The limit of X.520. A longer name appears only as an alternative name. */
const maxCommonNameLength = 64;

/**
 * @param certificatesPem the CA's certificate and its issuers, in any order
 * @param trusted the certificates of tls.ca
 * @param mustBeValid whether to reject a CA that has expired or is not valid yet
 * @throws Error if the files do not form a usable CA
 */
export async function parseAuthority(
  [certificatesPem = '', keyPem = '']: readonly string[],
  trusted: readonly X509Certificate[],
  now: number,
  mustBeValid = true,
): Promise<LocalAuthority> {
  const certificates = parseCertificates(certificatesPem);
  if (certificates.length === 0) throw new Error('the file has no PEM certificate');
  const key = parsePrivateKey(keyPem, 'certificates.ca_key');
  const own = certificates.find((each) => each.checkPrivateKey(key));
  if (own === undefined) throw new Error('no certificate in the file matches certificates.ca_key');
  // An unsuitable key is reported before any problem of the chain.
  signingAlgorithmOf(key);
  const chain = selectChain(
    certificates.filter((each) => hasKeyOf(each, [own])),
    certificates,
    trusted,
    now,
  );
  const problem = mustBeValid && datesProblem(chain, now);
  if (problem) throw new Error(problem);
  return {
    chain,
    otherRoots: otherRootsOf(certificates, [...chain, ...trusted]),
    staleAt: Math.min(...certificates.map(({ validFrom }) => Date.parse(validFrom)).filter((at) => at > now)),
    signLeaf: await leafTemplate((chain[0] ?? own).raw, key, usagesOf(chain)),
  };
}

/** Reads PKCS#1, SEC1 or PKCS#8. @throws Error, which never quotes the text */
export function parsePrivateKey(pem: string, subject: string): KeyObject {
  if (/^-----BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED/m.test(pem))
    throw new Error(`${subject} is encrypted; decrypt it with openssl pkey`);
  try {
    return createPrivateKey(pem);
  } catch (cause) {
    throw new Error(`${subject} is not a private key in PEM format`, { cause });
  }
}

export class LocalSigner implements Signer {
  readonly setting = 'certificates.ca_cert';
  readonly #authority: { readonly current: LocalAuthority };
  readonly #clock: Pick<Clock, 'now'>;

  constructor(authority: { readonly current: LocalAuthority }, clock: Pick<Clock, 'now'>) {
    this.#authority = authority;
    this.#clock = clock;
  }

  get otherRoots(): readonly X509Certificate[] {
    return this.#authority.current.otherRoots;
  }

  get chain(): readonly X509Certificate[] {
    return this.#authority.current.chain;
  }

  async authorities(): Promise<readonly X509Certificate[]> {
    return this.chain;
  }

  async sign({
    publicKeyPem,
    names,
    lifetimeMs,
    usage,
  }: SigningRequest): Promise<readonly X509Certificate[]> {
    const { chain, signLeaf } = this.#authority.current;
    const now = this.#clock.now();
    const problem = datesProblem(chain, now);
    if (problem !== undefined) throw new SignerError('UNAVAILABLE', problem);
    const commonName = restrictsSubjects(chain)
      ? undefined
      : names.find((name) => isIP(name) === 0 && name.length <= maxCommonNameLength);
    const issued = await signLeaf({
      serialNumber: newSerial(),
      commonName,
      notBefore: new Date(now - clockSkewMs),
      notAfter: new Date(Math.min(now + lifetimeMs, expiryOf(chain))),
      publicKeyPem,
      names,
      usage,
    });
    return [new X509Certificate(issued), ...chain];
  }
}

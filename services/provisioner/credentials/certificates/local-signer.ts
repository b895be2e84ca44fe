// The built-in signer: a root or an intermediate CA whose certificate and key are files.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Clock } from '../../../../shared/async/clock.js';
import { expiryOf, hasKeyOf, parseCertificates } from '../../../../shared/tls/certificate-chain.js';
import {
  authorityKeyIdOf,
  type CertificateSigningKey,
  importSigningKey,
  newSerial,
} from '../../../../shared/trust/issue-certificate.js';
import * as x509 from '../../../../shared/trust/x509.js';
import { restrictsSubjects, usagesOf } from './path-rules.js';
import { clockSkewMs, type Signer, SignerError, type SigningRequest } from './signer.js';
import { datesProblem, otherRootsOf, selectChain } from './verify.js';

export interface LocalAuthority {
  /** The CA's certificate, then its issuers. */
  readonly chain: readonly X509Certificate[];
  /** The file's other roots, which nodes must trust while the CA is being replaced. */
  readonly otherRoots: readonly X509Certificate[];
  /** When another certificate in the file becomes valid, and may give a better chain. Unix milliseconds. */
  readonly staleAt: number;
  readonly name: x509.Name;
  /** The authority key identifier of the certificates that it signs. */
  readonly keyId: x509.Extension;
  /** The extended key usages that the chain allows. */
  readonly usages: x509.Extension;
  readonly key: CertificateSigningKey;
}

/** The limit of X.520. A longer name appears only as an alternative name. */
const maxCommonNameLength = 64;

// These extensions are shared, because encoding one takes longer than signing the certificate.
const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
const noAuthority = new x509.BasicConstraintsExtension(false, undefined, true);
const signingUsage = new x509.KeyUsagesExtension(digitalSignature, true);
const rsaUsage = new x509.KeyUsagesExtension(digitalSignature | keyEncipherment, true);
const singleUsages = {
  server: new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
  client: new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]),
};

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
  const signingKey = await importSigningKey(key);
  const chain = selectChain(
    certificates.filter((each) => hasKeyOf(each, [own])),
    certificates,
    trusted,
    now,
  );
  const problem = mustBeValid && datesProblem(chain, now);
  if (problem) throw new Error(problem);
  const parsed = new x509.X509Certificate((chain[0] ?? own).raw);
  return {
    chain,
    otherRoots: otherRootsOf(certificates, [...chain, ...trusted]),
    staleAt: Math.min(...certificates.map(({ validFrom }) => Date.parse(validFrom)).filter((at) => at > now)),
    name: parsed.subjectName,
    keyId: await authorityKeyIdOf(parsed),
    usages: new x509.ExtendedKeyUsageExtension(usagesOf(chain).map((usage) => x509.ExtendedKeyUsage[usage])),
    key: signingKey,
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
    const { chain, name: issuer, keyId, usages, key } = this.#authority.current;
    const now = this.#clock.now();
    const problem = datesProblem(chain, now);
    if (problem !== undefined) throw new SignerError('UNAVAILABLE', problem);
    const publicKey = new x509.PublicKey(publicKeyPem);
    const commonName = restrictsSubjects(chain)
      ? undefined
      : names.find((name) => isIP(name) === 0 && name.length <= maxCommonNameLength);
    const issued = await x509.X509CertificateGenerator.create({
      serialNumber: newSerial(),
      subject: commonName === undefined ? [] : [{ CN: [commonName] }],
      issuer,
      notBefore: new Date(now - clockSkewMs),
      notAfter: new Date(Math.min(now + lifetimeMs, expiryOf(chain))),
      publicKey,
      ...key,
      extensions: [
        noAuthority,
        publicKey.algorithm.name.startsWith('RSA') ? rsaUsage : signingUsage,
        usage ? singleUsages[usage] : usages,
        // RFC 5280 requires the extension to be critical if the subject is empty.
        new x509.SubjectAlternativeNameExtension(
          names.map((value): x509.JsonGeneralName => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
          commonName === undefined,
        ),
        await x509.SubjectKeyIdentifierExtension.create(publicKey),
        keyId,
      ],
    });
    return [new X509Certificate(Buffer.from(issued.rawData)), ...chain];
  }
}

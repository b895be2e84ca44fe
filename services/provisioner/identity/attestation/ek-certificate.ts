// Verifies the certificate of an endorsement key against the manufacturers' CAs.
//
// The TPM may supply intermediates, but never a root: the chain must reach a certificate in `attestation.tpm_ca`.

import { type KeyObject, X509Certificate } from 'node:crypto';
import { isSelfSigned } from '../../../../shared/tls/certificate-chain.ts';

/** The intermediate certificates from a TPM. @limit join The others are ignored. */
const maxIntermediates = 8;

/**
 * Returns the certified key, or why the certificate is not accepted.
 *
 * @param sent the node's certificate and intermediates, as DER that may be padded
 */
export function certifiedKey(
  sent: { readonly certificate: Buffer; readonly intermediates: Buffer },
  authorities: readonly X509Certificate[],
  now: number,
): KeyObject | string {
  if (sent.certificate.length === 0)
    return 'the TPM has no certificate for the listed key; if its manufacturer stores none, set skip_tpm_ca in its row';
  const [leaf] = splitDer(sent.certificate, 1);
  if (leaf === undefined || leaf.ca) return "the TPM's certificate is malformed, or is that of a CA";
  const intermediates = splitDer(sent.intermediates, maxIntermediates).filter((each) => !isSelfSigned(each));
  const issuers = [...authorities, ...intermediates].filter(({ ca }) => ca);
  let problem = '';
  // The loop also visits the issuers that it adds, each once.
  const reached = new Set([leaf]);
  for (const certificate of reached) {
    const { subject = '', issuer = '', validFrom, validTo } = certificate;
    if (!(Date.parse(validFrom) <= now && now <= Date.parse(validTo))) {
      const which = certificate === leaf ? "the TPM's certificate" : `the CA ${quote(subject)}`;
      problem = `${which} is valid only from ${validFrom} to ${validTo}`;
      continue;
    }
    if (authorities.includes(certificate)) return leaf.publicKey;
    problem = `the TPM's certificate chain ends at the issuer ${quote(issuer)}, which is not a CA in attestation.tpm_ca`;
    for (const each of issuers)
      if (certificate.checkIssued(each) && certificate.verify(each.publicKey)) reached.add(each);
  }
  return problem;
}

/** Returns the certificates at the start of the bytes. Each is longer than 255 bytes, so its length has two. */
function splitDer(bytes: Buffer, limit: number): X509Certificate[] {
  const certificates: X509Certificate[] = [];
  try {
    for (let rest = bytes; certificates.length < limit && rest.readUInt16BE() === 0x3082;) {
      const length = 4 + rest.readUInt16BE(2);
      const certificate = new X509Certificate(rest.subarray(0, length));
      // The getter throws if the key is malformed.
      if (certificate.publicKey) certificates.push(certificate);
      rest = rest.subarray(length);
    }
  } catch {
    // The rest is padding, or damaged.
  }
  return certificates;
}

function quote(name: string): string {
  return JSON.stringify(name.replaceAll('\n', ', ').slice(0, 200));
}

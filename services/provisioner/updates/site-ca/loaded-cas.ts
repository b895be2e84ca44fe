// Describes the CAs that this process has loaded, for clients and for the comparison of members.

import type { X509Certificate } from 'node:crypto';
import {
  buildCertificatePath,
  isSelfSigned,
  parseCertificates,
} from '../../../../shared/tls/certificate-chain.ts';
import { keySha256 } from '../../../../shared/trust/ca-pin.ts';
import type { Issuer } from '../../content/certificates/issuer.ts';
import { sshPublicKeyOf } from '../../content/certificates/ssh-authority.ts';
import type { DistributionOptions } from './distribution.ts';

export type CaSources = DistributionOptions['trust'] & {
  readonly enrolment: { readonly issuer?: Pick<Issuer, 'signers' | 'authorities'> | undefined };
};

/** See Authority in authorities.proto. */
interface LoadedCa {
  readonly trusted: string[];
  readonly signer: string;
}

export function siteCaOf({ tls }: CaSources): LoadedCa | undefined {
  const { caPem = '', chainToRootPem = '' } = tls?.files.current ?? {};
  const [leaf, ...issuers] = parseCertificates(chainToRootPem);
  const root = leaf && buildCertificatePath(leaf, issuers).at(-1);
  return root && { trusted: distinctPems(parseCertificates(caPem)), signer: keySha256(root) };
}

/** @throws SignerError */
export async function nodeCaOf({ enrolment }: CaSources): Promise<LoadedCa | undefined> {
  const signer = enrolment.issuer?.signers.signer;
  if (signer === undefined) return undefined;
  const chain = await signer.authorities();
  return {
    trusted: distinctPems([...chain.filter(isSelfSigned), ...(signer.otherRoots ?? [])]),
    signer: chain[0] === undefined || signer.isRemote ? '' : keySha256(chain[0]),
  };
}

export function sshCaOf({ enrolment }: CaSources): string | undefined {
  const key = enrolment.issuer?.signers.sshAuthority?.current;
  return key && sshPublicKeyOf(key);
}

/** Returns the values that members must share, by setting. They ignore the order in a file, and need no call to Vault. */
export async function caSettings(sources: CaSources): Promise<Record<string, unknown>> {
  const signer = sources.enrolment.issuer?.signers.signer;
  const chain = signer?.isRemote ? undefined : await signer?.authorities();
  const site = siteCaOf(sources);
  return {
    'tls.ca': site?.trusted.toSorted(),
    'tls.cert (its root)': site?.signer,
    ca_statements: sources.caStatements?.current.map(({ number, cas }) => [number, distinctPems(cas).sort()]),
    'certificates.ca_cert': chain && distinctPems([...chain, ...(signer?.otherRoots ?? [])]).sort(),
    'certificates.ca_key': chain?.[0] && keySha256(chain[0]),
    'certificates.ssh_ca_key': sshCaOf(sources),
  };
}

function distinctPems(certificates: readonly X509Certificate[]): string[] {
  return [...new Set(certificates.map(String))];
}

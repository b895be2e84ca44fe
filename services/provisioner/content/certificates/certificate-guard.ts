// Keeps a helper's reply from giving a node a certificate that the site's own services would trust: one that has a
// role, can stand in for a service, or can sign such certificates.

import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { ignoreErrors } from '../../../../shared/errors.ts';
import { memoizeLast } from '../../../../shared/memoize-last.ts';
import { parseIp } from '../../../../shared/net/addresses.ts';
import {
  certificatePaths,
  containsAuthority,
  isSelfSigned,
  pemCertificates,
  tryParseCertificate,
} from '../../../../shared/tls/certificate-chain.ts';
import { readCertificate } from '../../../../shared/tls/certificate-facts.ts';
import { compileRoles, type RolePatterns, type RolesOf } from '../../../../shared/tls/roles.ts';
import type { TlsMaterial } from '../../../../shared/tls/tls-material.ts';
import type { HelperReply } from '../../model/helper.ts';
import { embeddedCertificates } from './embedded-certificates.ts';

/**
 * Returns why the reply must not be delivered, or undefined if it may be.
 *
 * @param parsed certificates of the reply that need not be parsed again
 */
export type CertificateGuard = (
  reply: GuardedReply,
  parsed?: readonly X509Certificate[],
) => string | undefined;

type GuardedReply = Pick<HelperReply, 'certificate' | 'ca'> & Partial<HelperReply>;

export interface CertificateGuardOptions {
  /** The provisioner's own TLS files. */
  readonly files: { readonly current: Pick<TlsMaterial, 'caPem' | 'chainToRootPem'> };
  readonly roles: RolePatterns;
  /** The hosts at which the provisioner dials discovery. */
  readonly discoveryHosts: readonly string[];
}

interface Site {
  readonly authorities: readonly X509Certificate[];
  /** The provisioner's own issuers, which any peer can read from its handshake. */
  readonly intermediates: readonly X509Certificate[];
  /** Clients accept a certificate with one of these names as the service. */
  readonly serviceHosts: readonly string[];
  readonly rolesOf: RolesOf;
}

interface Delivered {
  readonly field: string;
  readonly der: Buffer;
}

/** The object identifier of subjectAltName. Searching for it avoids parsing every certificate of a CA bundle. */
const alternativeNameId = Buffer.from('0603551d11', 'hex');

export function createCertificateGuard({
  files,
  roles,
  discoveryHosts,
}: CertificateGuardOptions): CertificateGuard {
  const rolesOf = compileRoles(roles);
  const siteFor = memoizeLast((material: typeof files.current) => siteOf(material, discoveryHosts, rolesOf));
  return (reply, parsed = []) => {
    const delivered = certificatesIn(reply);
    return delivered.length === 0 ? undefined : findViolation(delivered, siteFor(files.current), parsed);
  };
}

function findViolation(
  delivered: readonly Delivered[],
  site: Site,
  parsed: readonly X509Certificate[],
): string | undefined {
  const parse = (der: Buffer) => parsed.find(({ raw }) => raw.equals(der)) ?? tryParseCertificate(der);
  let issuers: X509Certificate[] | undefined;
  for (const [index, { field, der }] of delivered.entries()) {
    // The first certificate of that field is the one for the node's own key.
    const isOwn = index === 0 && field === 'certificate';
    const certificate = isOwn || der.includes(alternativeNameId) ? parse(der) : undefined;
    if (certificate === undefined) continue;
    const power = isOwn && certificate.ca ? 'can sign other certificates' : powerOf(certificate, site);
    if (power === undefined) continue;
    issuers ??= [
      ...site.authorities,
      ...site.intermediates,
      ...delivered.flatMap((each) => parse(each.der) ?? []),
    ];
    const paths = certificatePaths(certificate, issuers);
    const subject = `the helper's reply (field ${field}) contains a certificate that ${power}`;
    if (containsAuthority(paths.flat(), site.authorities))
      return `${subject} in this site; nothing was sent to the node`;
    // The node could get the missing intermediate elsewhere.
    if (isOwn && !paths.flat().some(isSelfSigned)) {
      return `${subject} if it chains to tls.ca; if another CA issued it, return its whole chain in ca`;
    }
  }
  return undefined;
}

/** Describes what the certificate could do if the site's CA issued it. Dates are ignored. */
function powerOf(certificate: X509Certificate, { rolesOf, serviceHosts }: Site): string | undefined {
  const facts = ignoreErrors(() => readCertificate(certificate));
  if (facts === undefined) return 'has unreadable names and may hold a role';
  const { names, usages } = facts;
  // Agents and discovery have their own role settings, whose defaults are these URIs.
  const uri = names.find(({ kind, value }) => kind === 'URI' && value.startsWith('slipway:role:'));
  if (uri !== undefined) return `has the role URI ${uri.value.slice(0, 64)}`;
  const roles = usages.has('clientAuth') ? [...rolesOf(names)] : [];
  if (roles.length > 0) return `has the role ${roles.join(' and ')} (tls.roles)`;
  if (usages.size > 0 && !usages.has('serverAuth')) return undefined;
  const host = serviceHosts.find((each) =>
    isIP(each) === 0 ? certificate.checkHost(each, { subject: 'never' }) : certificate.checkIP(each),
  );
  return host === undefined ? undefined : `is valid for the service at ${host}`;
}

function certificatesIn(reply: GuardedReply): Delivered[] {
  const values = (field: string, map: ReadonlyMap<string, string> = new Map()) =>
    [...map.values()].map((value) => [field, Buffer.from(value)] as const);
  const parts = [
    ['certificate', Buffer.from(reply.certificate)] as const,
    ['ca', Buffer.from(reply.ca)] as const,
    ...values('configuration', reply.configuration),
    ...values('action_policies', reply.actionPolicies),
    ...values('opa_policies', reply.opaPolicies),
    ...(reply.files ?? []).map(({ content }, index) => [`files[${index}]`, content] as const),
  ];
  return parts.flatMap(([field, content]) => embeddedCertificates(content).map((der) => ({ field, der })));
}

function siteOf(
  { caPem, chainToRootPem }: CertificateGuardOptions['files']['current'],
  discoveryHosts: readonly string[],
  rolesOf: RolesOf,
): Site {
  const parseAll = (text: string) => pemCertificates(text).map((pem) => new X509Certificate(pem));
  const [, ...intermediates] = parseAll(chainToRootPem);
  const serviceHosts = serviceHostsOf(chainToRootPem, discoveryHosts).filter((host) => !host.includes('*'));
  return { authorities: parseAll(caPem), intermediates, serviceHosts, rolesOf };
}

/** Returns the hosts of discovery, and those in the provisioner's own certificate if it has one. */
export function serviceHostsOf(
  certificatePem: string | undefined,
  discoveryHosts: readonly string[],
): string[] {
  const own = certificatePem === undefined ? undefined : new X509Certificate(certificatePem);
  const ownHosts = (own?.subjectAltName ?? '')
    .split(', ')
    .flatMap((name) => /^(?:DNS|IP Address):([\w.:*-]+)$/.exec(name)?.[1] ?? []);
  return [...discoveryHosts, ...ownHosts].filter(isRemoteHost);
}

/** Node certificates often include loopback names, and another machine cannot answer at them. */
export function isRemoteHost(host: string): boolean {
  return host !== 'localhost' && parseIp(host)?.range() !== 'loopback';
}

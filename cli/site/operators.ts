// Reads a site's client certificates, and the settings that the `slipway operator` commands need.

import type { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import * as z from 'zod';
import { readConfigFile } from '../../shared/config/config-file.ts';
import { ignoreErrors } from '../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { parseCertificates } from '../../shared/tls/certificate-chain.ts';
import { readCertificate } from '../../shared/tls/certificate-facts.ts';
import { isCertificateFile, issuedDirectory } from '../../shared/tls/issued-directory.ts';
import {
  compileRoles,
  defaultRolePatterns,
  type PersonRole,
  personRoleOf,
  type RolesOf,
} from '../../shared/tls/roles.ts';
import { keySha256 } from '../../shared/trust/ca-pin.ts';
import { UsageError } from '../command-error.ts';
import { type ConnectionOptions, type Peer, resolveTarget } from '../connection/options.ts';
import type { Terminal } from '../terminal.ts';
import { pathsOf } from './certs/inspect.ts';
import { siteDirectories, sitePaths } from './file-table.ts';
import { findSite, type SiteChoice } from './find.ts';
import { layoutOf, siteFile } from './layout.ts';

export interface Holder {
  readonly name: string;
  /** `service` includes CAs. Empty if the provisioner's `tls.roles` grants none. */
  readonly role: PersonRole | 'service' | '';
  readonly keyHash: string;
  readonly certificate: X509Certificate;
  readonly intermediates: readonly X509Certificate[];
}

export interface OperatorSite {
  readonly directory: string;
  readonly caFile: string;
  readonly rolesOf: RolesOf;
  /** The files that the services' `revoked_tokens` settings name. */
  readonly revocationFiles: readonly string[];
}

// The services' own loaders would need their secrets, and paths that exist only in a container.
const text = z.string().min(1).optional().catch(undefined);
const roleLists = z.record(z.string(), z.union([z.array(z.string()), z.string().transform((one) => [one])]));
const settingsSchema = z.object({
  revoked_tokens: text,
  tls: z.object({ ca: text, roles: roleLists.catch({}) }).catch({ roles: {} }),
});

/** @throws ConfigError if the site's settings cannot be read */
export function openSite(directory: string): OperatorSite {
  const read = (service: Peer) => {
    const path = siteFile(directory, sitePaths[service]);
    const settings = settingsSchema.parse(readConfigFile({ path, namedBy: undefined }).settings);
    const locate = (setting: string | undefined, name: string) =>
      setting &&
      (layoutOf(directory) === 'flat' ? resolve(dirname(path), setting) : siteFile(directory, name));
    const revoked = locate(settings.revoked_tokens, sitePaths.revokedTokens) ?? [];
    return { ...settings, revoked, ca: locate(settings.tls.ca, sitePaths.siteCa) };
  };
  const [provisioner, discovery] = [read('provisioner'), read('discovery')];
  const rolesOf = ignoreErrors(() => compileRoles({ ...defaultRolePatterns, ...provisioner.tls.roles }));
  if (rolesOf === undefined)
    throw new UsageError(`tls.roles is invalid in ${directory}; run "slipway config check"`);
  return {
    directory,
    caFile: provisioner.ca ?? siteFile(directory, sitePaths.siteCa),
    rolesOf,
    revocationFiles: [...new Set([provisioner.revoked, discovery.revoked].flat())],
  };
}

/**
 * Returns the site that the connection leads to, if its files are here. The working directory may hold another one.
 *
 * @throws UsageError if `--site` names another site, or none
 */
export function connectedSite(
  options: ConnectionOptions & SiteChoice,
  { env, err }: Terminal,
): OperatorSite | undefined {
  const ca = ignoreErrors(() => resolveTarget('provisioner', options, { env, err: () => {} }))?.tls?.ca;
  const open = (choice: SiteChoice) => {
    const site = openSite(findSite(choice, { env, err }));
    const keys = certificatesIn(site.caFile).map(keySha256);
    if (ca === undefined || certificatesIn(ca).some((each) => keys.includes(keySha256(each)))) return site;
    throw new UsageError(
      `${site.caFile} shares no CA with the connection's ${ca}; select this site's --context`,
    );
  };
  if (options.site !== undefined) return open(options);
  const choices = [options, { site: resolve(ca ?? '/', '../..') }, { site: '.' }];
  return choices.flatMap((choice) => ignoreErrors(() => open(choice)) ?? [])[0];
}

/** @throws UsageError if the file is unreadable or damaged */
export function certificatesIn(path: string): X509Certificate[] {
  try {
    return parseCertificates(readTextFile(path, maxFileBytes.tls, { regularOnly: true }));
  } catch (cause) {
    throw new UsageError(`cannot read the certificates in ${path}: ${(cause as Error).message}`, { cause });
  }
}

/** Returns the site's certificates, including those of the services. A damaged file must not block a revocation. */
export function holdersOf(
  { directory, rolesOf }: Pick<OperatorSite, 'directory' | 'rolesOf'>,
  warn: (text: string) => void,
): Holder[] {
  const certs = join(directory, siteDirectories.certificates);
  const standard = ['ca', 'discovery', 'provisioner', 'operator', 'viewer'].map(
    (name) => pathsOf(certs, name).certificate,
  );
  const listed = [certs, join(certs, issuedDirectory)]
    .filter(existsSync)
    .flatMap((folder) => readdirSync(folder).map((file) => join(folder, file)))
    .filter(isCertificateFile);
  const holders = [...new Set([...standard.filter(existsSync), ...listed])].flatMap((path) => {
    try {
      return holderOf(certificatesIn(path), rolesOf) ?? [];
    } catch (error) {
      warn(`warning: ${printable((error as Error).message)}\n`);
      return [];
    }
  });
  return [...new Map(holders.map((each) => [each.certificate.fingerprint256, each])).values()];
}

/** Describes the leaf of a chain, which may be in any order. Returns undefined if the chain is empty. */
export function holderOf(
  chain: readonly X509Certificate[],
  rolesOf: RolesOf = compileRoles(defaultRolePatterns),
): Holder | undefined {
  const certificate = chain.find(({ ca }) => !ca) ?? chain[0];
  if (certificate === undefined) return undefined;
  const { names } = readCertificate(certificate.raw);
  return {
    name: /^CN=(.*)$/m.exec(certificate.subject ?? '')?.[1] ?? '',
    role: certificate.ca ? 'service' : personRoleOf(names, rolesOf),
    keyHash: keySha256(certificate),
    certificate,
    intermediates: chain.filter(({ ca }) => ca),
  };
}

/** Returns true for an admin, an operator or a viewer. */
export function isPerson({ role }: Holder): boolean {
  return role !== 'service' && role !== '';
}

// Renews the CAs, certificates and token of a site. Keys never change, so each file is valid on its own, and a revoked
// operator stays revoked.

import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { loadCertificateSettings } from '../../../services/provisioner/config.ts';
import { messageOf } from '../../../shared/errors.ts';
import { parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import { type IssuedCertificate, renewCertificate } from '../../../shared/trust/issue-certificate.ts';
import { writeAtomically } from '../../files/write.ts';
import { siteDirectories, sitePaths } from '../file-table.ts';
import { siteFile } from '../layout.ts';
import { isClientRevoked, makeDevelopmentCertificates, members } from './development.ts';
import {
  coversHost,
  inspectAuthority,
  isAdminCertificate,
  isIssuedBy,
  pathsOf,
  readIfExists,
} from './inspect.ts';
import { dayMs, isDue, lifetimeDays, periodOf, type Renewal, validity } from './lifetimes.ts';
import { announceRenewal, renewAuthority } from './renew-authority.ts';
import { isTokenRevoked, renewToken } from './renew-token.ts';
import type { RevocationLookup } from './revocation-lookup.ts';

export interface RenewOptions {
  /** The directory of the site CA's key. */
  readonly directory: string;
  /** Undefined if the directory is not part of a site. */
  readonly site: string | undefined;
  /** Names to add to the services' certificates. */
  readonly hosts: readonly string[];
  /** Undefined if the directory is not part of an existing site. */
  readonly revocations?: RevocationLookup | undefined;
  readonly now: Date;
}

/** Renews each file that is due. A failure is part of the result, and does not hold back the other files. */
export async function renewCredentials(options: RenewOptions): Promise<Renewal[]> {
  const { directory, site, now } = options;
  const results: Renewal[] = [];
  const attempt = async (path: string, renew: () => Promise<Renewal | undefined>) => {
    const result = await renew().catch(
      (error: unknown): Renewal => ({ path, state: 'failed', note: messageOf(error) }),
    );
    if (result !== undefined) results.push(result);
  };
  const ca = pathsOf(directory, 'ca');
  await attempt(ca.certificate, () => renewAuthority(ca, 'site', now));
  const { issuer } = results[0]?.state === 'failed' ? {} : await inspectAuthority(directory, now);
  if (issuer !== undefined) {
    for (const name of [...members.map(({ name }) => name), ...additionalNames(directory)])
      await attempt(pathsOf(directory, name).certificate, () => renewMember(name, issuer, options));
  }
  if (site === undefined) return results;

  const statements = siteFile(site, sitePaths.caStatements);
  await attempt(statements, async () =>
    issuer && (await needsStatement(directory, issuer)) ? announceRenewal(statements, issuer) : undefined,
  );
  const settings = siteFile(site, sitePaths.provisioner);
  await attempt(settings, async () => {
    const { ca_cert: certificate, ca_key: key } = loadCertificateSettings({ file: settings, env: {} });
    if (certificate && key)
      await attempt(certificate, () => renewAuthority({ certificate, key }, 'node', now));
    return undefined;
  });
  await attempt(siteFile(site, sitePaths.token), () =>
    renewToken(site, issuer && new X509Certificate(issuer.certificatePem), now, options.revocations),
  );
  return results;
}

/** Lets a caller fail before it writes anything. @throws CommandError if {@link reissueSiteCredentials} would */
export async function assertReissuable(site: string, revocations: RevocationLookup): Promise<void> {
  const directory = join(site, siteDirectories.certificates);
  const keepsAdmin = await isAdminCertificate(directory, 'operator');
  await isClientRevoked(directory, { name: 'operator', keepsAdmin }, revocations);
  await isTokenRevoked(site, revocations);
}

/** Issues new keys, certificates and a token under the CA that matches certs/ca-key.pem. @throws CommandError */
export async function reissueSiteCredentials(
  site: string,
  now: Date,
  revocations?: RevocationLookup,
): Promise<void> {
  const directory = join(site, siteDirectories.certificates);
  const { authority } = await makeDevelopmentCertificates({
    directory,
    hosts: [],
    force: true,
    now,
    revocations,
  });
  const token = await renewToken(site, new X509Certificate(authority.certificatePem), now, revocations);
  if (token?.state === 'kept' && token.note !== undefined)
    revocations?.warn(`${sitePaths.token}: ${token.note}`);
}

/** Returns the names that `certs dev --operator` has added. */
function additionalNames(directory: string): string[] {
  return readdirSync(directory)
    .flatMap((file) => /^(.+)-key\.pem$/.exec(file)?.[1] ?? [])
    .filter((name) => name !== 'ca' && !members.some((member) => member.name === name));
}

async function renewMember(
  name: string,
  issuer: IssuedCertificate,
  { directory, hosts, now, revocations }: RenewOptions,
): Promise<Renewal | undefined> {
  const path = pathsOf(directory, name).certificate;
  if (!existsSync(path)) return undefined;
  const [current, ...chain] = await readCertificates(path);
  if (current === undefined) throw new Error('it has no certificate. Restore it from a backup');
  if (current.ca) return undefined;
  const isService = members.some((member) => member.name === name && member.isService);
  const added = isService ? hosts.filter((host) => !coversHost(current, host)) : [];
  const { from, until } = periodOf(current);
  if (!isIssuedBy(current, issuer.certificatePem)) {
    const isUsable = until > now.getTime() && added.length === 0;
    return {
      path,
      state: isUsable || !isService ? 'kept' : 'failed',
      until,
      note: 'It was not issued by the current site CA. Renew it at its issuer, or replace it if that CA was dropped.',
    };
  }
  // A renewal keeps the key, so it would give the holder of a temporary certificate access again.
  if (!members.some((member) => member.name === name) && until - from < 365 * dayMs)
    return {
      path,
      state: 'kept',
      until,
      note: `It was issued for less than a year. To extend the access, run "slipway operator add ${name}".`,
    };
  const days = isService ? lifetimeDays.service : lifetimeDays.client;
  const dates = validity(now, days, new X509Certificate(issuer.certificatePem));
  const wouldHelp = dates.notAfter.getTime() > until || from > now.getTime();
  if (added.length === 0 && !(wouldHelp && isDue({ from, until }, now, days * dayMs)))
    return { path, state: 'kept', until };
  const keepsAdmin = await isAdminCertificate(directory, name);
  if (!isService && (await isClientRevoked(directory, { name, keepsAdmin }, revocations)))
    return { path, state: 'kept', until, note: 'Its key is revoked, so it was not renewed.' };
  const renewed = await renewCertificate(String(current), { ...dates, hosts: added }, issuer);
  await writeAtomically({ path, text: renewed + chain.join(''), isPrivate: false }, true);
  return {
    path,
    state: 'renewed',
    until: dates.notAfter.getTime(),
    note: added.length > 0 ? `Added ${added.join(', ')}.` : undefined,
  };
}

/** True if the CA has been renewed, and nodes that trust only this CA can verify both services. */
async function needsStatement(directory: string, { certificatePem }: IssuedCertificate): Promise<boolean> {
  const [cas = [], ...services] = await Promise.all(
    ['ca', 'discovery', 'provisioner'].map((name) => readCertificates(pathsOf(directory, name).certificate)),
  );
  const key = keySha256(new X509Certificate(certificatePem));
  return (
    cas.filter((each) => keySha256(each) === key).length > 1 &&
    services.every(([leaf]) => leaf !== undefined && isIssuedBy(leaf, certificatePem))
  );
}

async function readCertificates(path: string): Promise<X509Certificate[]> {
  return parseCertificates((await readIfExists(path)) ?? '');
}

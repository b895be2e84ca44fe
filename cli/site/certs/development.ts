// Creates or renews a development CA and its certificates. Validates all existing files before writing any.

import { randomBytes, X509Certificate } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { tryParseCertificate } from '../../../shared/tls/certificate-chain.ts';
import { issuedDirectory } from '../../../shared/tls/issued-directory.ts';
import { type PersonRole, type Role, roleUris } from '../../../shared/tls/roles.ts';
import { siteAdminName } from '../../../shared/tls/site-admin.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import {
  type IssuedCertificate,
  issueCertificate,
  type NewCertificate,
} from '../../../shared/trust/issue-certificate.ts';
import { CommandError } from '../../command-error.ts';
import { copyOwner, writeAtomically } from '../../files/write.ts';
import { parseHost } from '../hosts.ts';
import { isSite } from '../layout.ts';
import {
  inspectAuthority,
  inspectCertificate,
  isAdminCertificate,
  namesOf,
  pathsOf,
  readIfExists,
  subjectOf,
} from './inspect.ts';
import { lifetimeDays, validity } from './lifetimes.ts';
import { isUnchecked, type RevocationLookup } from './revocation-lookup.ts';

export interface DevelopmentOptions {
  readonly directory: string;
  /** Certificate validity, capped at the expiry of the CA. Defaults to that of a site. */
  readonly days?: number;
  /** Host names and IP addresses of the services, in addition to localhost and their certificates' current names. */
  readonly hosts: readonly string[];
  /** The roles of additional client certificates, by name. */
  readonly clients?: ReadonlyMap<string, PersonRole>;
  /** Issues operator.pem for an admin. Without it, a renewed certificate keeps its role unless it is revoked. */
  readonly grantsAdmin?: boolean;
  /** Renews existing certificates. The CA is always kept. */
  readonly force: boolean;
  /** Keeps a valid admin's certificate that may be revoked, with a warning, instead of failing. */
  readonly keepsUnchecked?: boolean;
  /** Undefined if the directory is not part of an existing site. */
  readonly revocations?: RevocationLookup | undefined;
  readonly now: Date;
}

export interface DevelopmentFile {
  /** Base name of the files `NAME.pem` and `NAME-key.pem`. */
  readonly name: string;
  readonly state: 'new' | 'renewed' | 'kept';
  readonly certificatePem: string;
}

export interface DevelopmentCertificates {
  readonly directory: string;
  readonly authority: DevelopmentFile;
  readonly members: readonly DevelopmentFile[];
}

/** The certificates to issue. Services get server and client usage; the others are clients only. */
export const members = [
  { name: 'discovery', isService: true },
  { name: 'provisioner', isService: true },
  { name: 'operator', isService: false },
  { name: 'viewer', isService: false },
] as const;

interface Member {
  /** Base name of the files. */
  readonly name: string;
  /** Defaults to `name`. */
  readonly commonName?: string;
  readonly isService: boolean;
  readonly role: Role | 'discovery';
}

/** @throws CommandError with one line per problem, before any file is written */
export async function makeDevelopmentCertificates(
  options: DevelopmentOptions,
): Promise<DevelopmentCertificates> {
  const { directory, force } = options;
  const authority = await inspectAuthority(directory, options.now);
  const inspected = await Promise.all(
    (await wantedMembers(options)).map(async (member) => ({
      member,
      names: await namesOf(directory, member.name),
      existing: await inspectCertificate(directory, member.name, {
        authority: authority.certificatePem,
        hosts: member.isService ? options.hosts : [],
        role: options.clients?.get(member.name),
        now: options.now,
      }),
    })),
  );
  const kept = new Set<Member>();
  for (const { member, existing } of inspected)
    if (existing.kind === 'VALID' && (await isKept(member, options))) kept.add(member);
  const missing = inspected.filter(
    ({ member, existing }) => !kept.has(member) && (force || existing.kind === 'MISSING'),
  );
  const problems = [
    // The CA key is only required if a certificate must be issued.
    ...(authority.problem !== undefined && missing.length > 0 ? [authority.problem] : []),
    ...inspected.flatMap(({ existing }) =>
      existing.kind === 'UNUSABLE' && !force ? [existing.problem] : [],
    ),
  ];
  if (problems.length > 0) throw new CommandError(problems.join('\nslipway: '));

  const revoked = await revokedClients(
    missing.map(({ member }) => member),
    options,
  );
  await mkdir(directory, { recursive: true });
  const issuer =
    authority.certificatePem === undefined ? await createSiteAuthority(options) : authority.issuer;
  const isInSite = isSite(join(directory, '..'));
  const results: DevelopmentFile[] = [];
  for (const { member, names, existing } of inspected) {
    if (existing.kind === 'VALID' && kept.has(member)) {
      results.push({ name: member.name, state: 'kept', certificatePem: existing.certificatePem });
    } else if (issuer !== undefined) {
      const hosts = [...names, ...options.hosts];
      const losesAdmin = member.role === 'admin' && revoked.has(member) && !options.grantsAdmin;
      const role = losesAdmin ? 'operator' : member.role;
      const issued = await issueCertificate(
        certificateRequest({ ...member, role }, issuer, { ...options, hosts }),
        issuer,
      );
      const replaced =
        isInSite && !member.isService && (await readIfExists(pathsOf(directory, member.name).certificate));
      if (replaced && tryParseCertificate(replaced))
        await recordCertificate(directory, member.name, replaced);
      await writePair(directory, member.name, issued, true);
      if (revoked.has(member))
        options.revocations?.warn(
          `${member.name}.pem was revoked, and now has a new key with the ${role} role; do not give it to the former holder`,
        );
      const state = existing.kind === 'MISSING' ? 'new' : 'renewed';
      results.push({ name: member.name, state, certificatePem: issued.certificatePem });
    }
  }
  const certificatePem = authority.certificatePem ?? issuer?.certificatePem ?? '';
  const state = authority.certificatePem === undefined ? 'new' : 'kept';
  return { directory, authority: { name: 'ca', state, certificatePem }, members: results };
}

async function wantedMembers({ directory, clients, grantsAdmin }: DevelopmentOptions): Promise<Member[]> {
  const holder = await ownHolder(directory, grantsAdmin === true);
  const standard = members.map(
    (member): Member => ({ ...member, role: member.name, ...(member.name === 'operator' ? holder : {}) }),
  );
  const additional = [...(clients ?? [])].map(([name, role]): Member => ({ name, isService: false, role }));
  return [...standard, ...additional];
}

/** Returns the name and the role for operator.pem. A replacement keeps the name, because events and tokens refer to it. */
async function ownHolder(
  directory: string,
  grantsAdmin: boolean,
): Promise<{ commonName: string; role: PersonRole }> {
  const subject = await subjectOf(directory, 'operator');
  const isSiteAdmin = subject === undefined ? grantsAdmin : subject === `CN=${siteAdminName}`;
  const isAdmin = grantsAdmin || (await isAdminCertificate(directory, 'operator'));
  return { commonName: isSiteAdmin ? siteAdminName : 'operator', role: isAdmin ? 'admin' : 'operator' };
}

/** Returns true if a valid certificate stays as it is. */
async function isKept(
  { name, role }: Member,
  { directory, force, keepsUnchecked, grantsAdmin, revocations }: DevelopmentOptions,
): Promise<boolean> {
  if (!force) return true;
  if (!keepsUnchecked || role !== 'admin' || grantsAdmin) return false;
  return await isUnchecked(isClientRevoked(directory, { name, keepsAdmin: true }, revocations), revocations);
}

/** Returns the clients whose current certificate is revoked. @throws CommandError if that is unknown for an admin */
async function revokedClients(
  wanted: readonly Member[],
  { directory, revocations, grantsAdmin }: DevelopmentOptions,
): Promise<Set<Member>> {
  const revoked = new Set<Member>();
  for (const member of wanted.filter(({ isService }) => !isService)) {
    const keepsAdmin = member.role === 'admin' && !grantsAdmin;
    if (await isClientRevoked(directory, { name: member.name, keepsAdmin }, revocations)) revoked.add(member);
  }
  return revoked;
}

/** Call it before replacing a client's certificate. @throws CommandError if the answer is unknown, and `keepsAdmin` is true */
export async function isClientRevoked(
  directory: string,
  { name, keepsAdmin }: { readonly name: string; readonly keepsAdmin: boolean },
  revocations: RevocationLookup | undefined,
): Promise<boolean> {
  const current = tryParseCertificate((await readIfExists(pathsOf(directory, name).certificate)) ?? '');
  if (current === undefined || revocations === undefined) return false;
  if ((await revocations.read()).hasKey(keySha256(current))) return true;
  if (keepsAdmin) await revocations.assertChecked(`the admin certificate ${name}.pem`);
  return false;
}

/** Keeps a client's certificate, so that it can be revoked by name. Returns the copy's path. */
export async function recordCertificate(directory: string, name: string, pem: string): Promise<string> {
  const path = join(
    directory,
    issuedDirectory,
    `${name}.${keySha256(new X509Certificate(pem)).slice(0, 16)}.pem`,
  );
  if (await mkdir(dirname(path), { recursive: true })) copyOwner(directory, dirname(path));
  await writeAtomically({ path, text: pem, isPrivate: false }, true);
  return path;
}

/** Writes ca.pem and ca-key.pem. @throws CommandError if either exists */
export async function createSiteAuthority({
  directory,
  now,
}: Pick<DevelopmentOptions, 'directory' | 'now'>): Promise<IssuedCertificate> {
  const issued = await issueCertificate({
    // A unique name keeps clients that look up issuers by name from confusing two of these CAs.
    commonName: `Slipway site CA ${randomBytes(4).toString('hex')}`,
    ...validity(now, lifetimeDays.authority),
    ca: true,
  });
  await writePair(directory, 'ca', issued, false);
  return issued;
}

function certificateRequest(
  { name, commonName = name, isService, role }: Member,
  issuer: IssuedCertificate,
  { hosts, days = isService ? lifetimeDays.service : lifetimeDays.client, now }: DevelopmentOptions,
): NewCertificate {
  const wanted = {
    commonName,
    ...validity(now, days, new X509Certificate(issuer.certificatePem)),
    uris: roleUris(role),
  };
  if (!isService) return { ...wanted, usages: ['clientAuth'] };
  const all = ['localhost', name, '127.0.0.1', '::1', ...hosts].map(parseHost);
  const ofKind = (kind: 'DNS' | 'IP') => [
    ...new Set(all.flatMap((host) => (host?.kind === kind ? [host.name] : []))),
  ];
  return { ...wanted, dns: ofKind('DNS'), ips: ofKind('IP'), usages: ['serverAuth', 'clientAuth'] };
}

/** Writes the key first, so that a service that watches the certificate finds the matching key. */
async function writePair(
  directory: string,
  name: string,
  { certificatePem, keyPem }: IssuedCertificate,
  force: boolean,
): Promise<void> {
  const { certificate, key } = pathsOf(directory, name);
  await writeAtomically({ path: key, text: keyPem, isPrivate: true }, force);
  await writeAtomically({ path: certificate, text: certificatePem, isPrivate: false }, force);
}

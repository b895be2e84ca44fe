// Implements `slipway operator add`, which issues a certificate and writes its access file or PEM files.

import { X509Certificate } from 'node:crypto';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { chmod, mkdir, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { contextNameRule, isContextName } from '../../../client/contexts.ts';
import { type Peer, parseAddresses } from '../../../client/settings.ts';
import { parsePrivateKey } from '../../../services/provisioner/offline/authorities.ts';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { formatHostPort, parseHostPort } from '../../../shared/net/addresses.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { type PersonRole, personRoles, roleUris } from '../../../shared/tls/roles.ts';
import { resolveOperatorName } from '../../../shared/tls/site-admin.ts';
import {
  type IssuedCertificate,
  importSigningKey,
  issueCertificate,
} from '../../../shared/trust/issue-certificate.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { type AccessFile, parseAccessFile } from '../../connection/access-file.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import { readText } from '../../files/read.ts';
import { assertDistinctPaths, type NewFile, writeAtomically } from '../../files/write.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { recordCertificate } from '../../site/certs/development.ts';
import { matchesKey } from '../../site/certs/inspect.ts';
import { newestOf, periodOf, validity } from '../../site/certs/lifetimes.ts';
import type { Revocations } from '../../site/certs/revocation-lookup.ts';
import { contextOf } from '../../site/context.ts';
import { siteDirectories, sitePaths } from '../../site/file-table.ts';
import { findSite, type SiteChoice } from '../../site/find.ts';
import { recordAtProvisioner } from '../../site/grants.ts';
import { layoutOf, mounts, siteFile } from '../../site/layout.ts';
import { ports } from '../../site/network.ts';
import { certificatesIn, type Holder, holdersOf, type OperatorSite, openSite } from '../../site/operators.ts';
import { connectionsTo, siteRevocations } from '../../site/revocations.ts';
import { readReportAddress, readSettings } from '../../site/settings.ts';
import { noteThatSiteRuns } from '../../site/stored-revocations.ts';
import type { Terminal } from '../../terminal.ts';
import { checkPemDirectory, connectionLines, pemFiles, pemPaths } from './pem-files.ts';

export interface AddOptions extends SiteChoice, Partial<Record<Peer | 'output' | 'pem' | 'key', string>> {
  readonly viewer?: true;
  readonly operator?: true;
  readonly admin?: true;
  readonly days: number;
}

/** Validates everything before it writes a file. */
export async function addOperator(name: string, options: AddOptions, terminal: Terminal): Promise<void> {
  if (!isContextName(name)) throw new UsageError(`invalid name: expected ${contextNameRule}`);
  if (/^(?:discovery|provisioner|[0-9a-f]{64})$/i.test(name))
    throw new UsageError(`${name} would be mistaken for a service or a key hash; choose another name`);
  const site = openSite(findSite(options, terminal));
  const holders = holdersOf(site, terminal.err);
  // The files and the context keep the typed name. A lower role is for someone other than the site's admin.
  const commonName = options.viewer || options.operator ? name : resolveOperatorName(name, holders);
  const earlier = holders.filter((each) => each.name === commonName);
  const sources = {
    connections: () => connectionsTo(site.directory, terminal, options.context),
    token: undefined,
    override: '--admin',
  };
  const lookup = siteRevocations(site.directory, terminal, sources);
  const revoked = earlier.length === 0 ? undefined : await lookup.read();
  const chosen = personRoles.find((each) => options[each]);
  const role = chosen ?? roleToKeep(earlier, revoked);
  if (role === 'admin' && chosen === undefined) await lookup.assertChecked(`the admin ${commonName}`);
  const uris = roleUris(role);
  if (!site.rolesOf(uris.map((value) => ({ kind: 'URI', value }))).has(role))
    throw new CommandError(
      `the site would refuse the certificate: add "URI:slipway:role:${role}" to tls.roles.${role}`,
    );
  const addresses = addressesOf(site, options);
  const { output, pem } = destinationsOf(name, options, terminal);
  const replaced: string[] = [];
  if (output !== undefined && checkOutput(output, { name, ...addresses }, site)) replaced.push(output);
  if (pem !== undefined) {
    checkPemLocation(pem, site);
    replaced.push(...checkPemDirectory(pem, commonName, earlier));
    assertDistinctPaths([output, pem, ...pemPaths(pem)]);
  }
  const issuer = await readIssuer(site, options.key, terminal);

  const { notBefore, notAfter } = validity(
    terminal.now(),
    options.days,
    new X509Certificate(issuer.certificatePem),
  );
  const request = { commonName, notBefore, notAfter, uris, usages: ['clientAuth'] } as const;
  const { certificatePem: cert, keyPem: key } = await issueCertificate(request, issuer);
  const access: AccessFile = {
    format: 1,
    name,
    site: readSettings(site.directory, 'provisioner').get('site'),
    ...addresses,
    ca: certificatesIn(site.caFile).join(''),
    cert,
    key,
  };
  const files: NewFile[] = [];
  if (output !== undefined) files.push({ path: output, text: jsonDocument(access), isPrivate: true });
  if (pem !== undefined) {
    await mkdir(pem, { recursive: true, mode: 0o755 });
    files.push(...pemFiles(pem, access));
  }
  if (output !== undefined && replaced.includes(output)) await chmod(output, 0o600);
  // The record comes first, so that no usable certificate escapes a revocation by name.
  const copy = await recordCertificate(join(site.directory, siteDirectories.certificates), commonName, cert);
  for (const file of files) {
    try {
      await writeAtomically(file, replaced.includes(file.path));
    } catch (error) {
      // The first file has the key, so the record stays once that file exists.
      if (file === files[0]) await rm(copy);
      throw error;
    }
  }
  terminal.out(
    `Added the ${role} ${commonName} for ${addresses.provisioner}, valid until ${notAfter.toISOString().slice(0, 10)}.\n`,
  );
  if (output !== undefined)
    terminal.out(
      `Wrote ${output}. It contains a private key, so send it over a private channel.\n` +
        `Its holder runs: slipway context import ${quoteWord(basename(output))}\n`,
    );
  if (pem !== undefined)
    terminal.out(
      `Wrote ca.pem, cert.pem and key.pem to ${pem}. Keep key.pem private.\n` +
        `${connectionLines(site, addresses.provisioner).join('\n')}\n`,
    );
  const whyUnrecorded =
    revoked?.callError === undefined
      ? await record(site, cert, sources.connections, terminal)
      : 'it has not answered';
  if (whyUnrecorded !== undefined)
    terminal.out(
      `The provisioner has not recorded the certificate yet: ${printable(whyUnrecorded)}\n` +
        'To make sure that other machines can revoke it by name, run "slipway operator list" here once the site runs.\n',
    );
  const undo = `run "slipway operator revoke ${commonName}"`;
  if (latestOf(earlier).some(({ keyHash }) => revoked?.hasKey(keyHash)))
    lookup.warn(
      `${commonName} was revoked, and the new certificate gives access again with the ${role} role; if that is a mistake, ${undo}`,
    );
  else if (revoked?.unchecked.length && chosen === undefined)
    lookup.warn(
      `${commonName} has the ${role} role, but may have been revoked; check "slipway operator list" once the site runs, and if so, ${undo}`,
    );
  if (role !== 'admin' && earlier.some((each) => isAdmin(each, revoked)))
    terminal.err(
      `warning: ${name} also has an admin's certificate, which works until it expires or is revoked; see "slipway operator list"\n`,
    );
}

/** Sends all of the site's certificates, to include those from an outage. Returns the cause if the new one is not recorded. */
async function record(
  site: OperatorSite,
  pem: string,
  connections: () => ConnectionOptions[],
  terminal: Terminal,
): Promise<string | undefined> {
  try {
    const holders = holdersOf(site, () => {});
    const ignored = await recordAtProvisioner(site.directory, holders, connections(), terminal);
    await noteThatSiteRuns(site.directory);
    const { raw } = new X509Certificate(pem);
    const isIgnored = ignored.some(({ certificate }) => certificate.raw.equals(raw));
    return isIgnored ? 'its tls.ca or tls.roles does not accept the certificate' : undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** Returns the absolute paths of the access file and the PEM directory. At least one is set. */
function destinationsOf(
  name: string,
  { output, pem }: AddOptions,
  { env }: Terminal,
): Record<'output' | 'pem', string | undefined> {
  const absolute = (path: string) => resolve(expandHome(path, env));
  if (pem === undefined) return { output: absolute(output ?? `${name}.slipway.json`), pem };
  if (pem === '') throw new UsageError('--pem needs a directory');
  return { output: output === undefined ? undefined : absolute(output), pem: absolute(pem) };
}

/** Adding a name again renews it, and must not widen its access. It stays an admin if its latest certificate is an unrevoked admin certificate. */
function roleToKeep(earlier: readonly Holder[], revoked: Revocations | undefined): PersonRole {
  const latest = latestOf(earlier);
  if (latest.length > 0 && latest.every((each) => isAdmin(each, revoked))) return 'admin';
  return earlier.some(({ role }) => role === 'viewer') ? 'viewer' : 'operator';
}

/** Returns several certificates if they were issued in the same second. */
function latestOf(holders: readonly Holder[]): Holder[] {
  const issuedAt = ({ certificate }: Holder) => periodOf(certificate).from;
  const newest = Math.max(...holders.map(issuedAt));
  return holders.filter((each) => issuedAt(each) === newest);
}

function isAdmin({ role, keyHash }: Holder, revoked: Revocations | undefined): boolean {
  return role === 'admin' && !revoked?.hasKey(keyHash);
}

/** Defaults to the host that nodes use, because the site's own context has a loopback address. */
function addressesOf({ directory }: OperatorSite, options: AddOptions): Record<Peer, string> {
  const given = (peer: Peer) => options[peer] && parseAddresses(peer, options[peer], `--${peer}`).join();
  const known = given('provisioner') || ignoreErrors(() => String(readReportAddress(directory)));
  if (!known) throw new UsageError(`found no public address in ${directory}; pass --provisioner HOST:PORT`);
  const { host } = parseHostPort(parseAddresses('provisioner', known, 'discovery in agent.yaml')[0] ?? '');
  const addressOf = (peer: Peer) =>
    given(peer) ||
    formatHostPort(host, Number(/:(\d+)$/.exec(contextOf(directory)[peer])?.[1]) || ports[peer]);
  return { provisioner: addressOf('provisioner'), discovery: addressOf('discovery') };
}

/** Returns true if the path has an earlier access file for this name and site. No other file is replaced. */
function checkOutput(
  path: string,
  wanted: Pick<AccessFile, 'name' | 'provisioner'>,
  { directory }: OperatorSite,
): boolean {
  const real = realpathSync(existsSync(path) ? path : dirname(path));
  if (isMounted(real, directory))
    throw new UsageError(`${path} is in a directory that a container mounts; choose another --output`);
  if (!existsSync(path)) return false;
  const old = parseAccessFile(
    ignoreErrors(() => readTextFile(path, maxFileBytes.tls, { regularOnly: true })) ?? '',
  );
  if (old?.name === wanted.name && old.provisioner === wanted.provisioner) return true;
  throw new CommandError(`${path} already exists; choose another --output`);
}

/** Keeps the holder's key out of the containers, and out of the directory whose files the site lists and renews. */
function checkPemLocation(path: string, { directory }: OperatorSite): void {
  let existing = path;
  while (!existsSync(existing)) existing = dirname(existing);
  if (!statSync(existing).isDirectory())
    throw new UsageError(`${existing} is not a directory; choose another --pem`);
  const real = realpathSync(existing);
  if (isMounted(real, directory))
    throw new UsageError(`${path} is in a directory that a container mounts; choose another --pem`);
  const certificates = join(directory, siteDirectories.certificates);
  if (existsSync(certificates) && isWithin(real, realpathSync(certificates)))
    throw new UsageError(`${path} is in the site's own certificate directory; choose another --pem`);
}

function isMounted(realPath: string, site: string): boolean {
  if (layoutOf(site) !== 'compose') return false;
  return mounts.some((mount) => isWithin(realPath, realpathSync(join(site, mount))));
}

async function readIssuer(
  { directory, caFile }: OperatorSite,
  keyFile: string | undefined,
  terminal: Terminal,
): Promise<IssuedCertificate> {
  const path = keyFile ?? siteFile(directory, sitePaths.siteCaKey);
  if (keyFile === undefined && !existsSync(path))
    throw new CommandError(
      `cannot sign: ${path} is missing. If the site CA's key is offline, pass --key FILE.`,
    );
  const keyPem = await readText(path, "the site CA's key", terminal);
  try {
    await importSigningKey(parsePrivateKey(keyPem, path));
  } catch (cause) {
    throw new CommandError(`cannot sign: ${messageOf(cause)}`, { cause });
  }
  const issuer = newestOf(
    certificatesIn(caFile).filter((each) => matchesKey(each, keyPem)),
    terminal.now(),
  );
  if (issuer === undefined)
    throw new CommandError(`cannot sign: ${path} is not the key of a CA in ${caFile}`);
  if (new Date(issuer.validTo) <= terminal.now())
    throw new CommandError(`cannot sign: the CA in ${caFile} has expired; run "slipway certs renew"`);
  return { certificatePem: String(issuer), keyPem };
}

// Reads what a node really has from its installed files, without the agent's manifest or its credential parsers.

import { createPrivateKey, createPublicKey, hash, type KeyObject, X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { decodeJwt } from 'jose';
import { ed25519KeyFromSeed } from '../../../../shared/trust/raw-keys.ts';
import type { DirectoryDisk } from '../../simulation/directory-disk.ts';
import { stateDirectory } from '../../simulation/linux-machine.ts';
import type { SimulatedNode } from '../../simulation/node.ts';
import type { CaKind } from './ca-files.ts';
import { paths, tlsDirectories } from './paths.ts';
import type { SiteConfiguration } from './site-configuration.ts';

/** A local edit appends this, so that the delivered content stays recognisable. */
export const localEdit = ' # edited';

export interface DiskTruth {
  /** One entry for each credential that is not valid. */
  readonly problems: readonly string[];
  readonly expiresAt: number;
  /** The sorted serials of the certificates. */
  readonly serials: readonly string[];
  /** The parts that differ from the site's current configuration, apart from local edits. */
  readonly outdated: readonly string[];
  readonly isOutdated: boolean;
  readonly isModified: boolean;
}

/** Times are Unix milliseconds. */
export interface Certificate {
  readonly x509: X509Certificate;
  /** The sorted DNS names. */
  readonly names: readonly string[];
  readonly from: number;
  readonly to: number;
}

export function parseCertificate(pem: string): Certificate {
  const x509 = new X509Certificate(pem);
  const names = (x509.subjectAltName ?? '').replaceAll('DNS:', '').split(', ').sort();
  return { x509, names, from: Date.parse(x509.validFrom), to: Date.parse(x509.validTo) };
}

/** Reads a cert.pem with the key.pem beside it, or a file that has both. */
export function readCertificate(
  disk: DirectoryDisk,
  path: string,
): (Certificate & { readonly hasKey: boolean }) | undefined {
  const pem = disk.read(path);
  if (pem === undefined) return undefined;
  const certificate = parseCertificate(pem);
  const key = disk.read(path.replace('/cert.pem', '/key.pem'));
  return {
    ...certificate,
    hasKey: key !== undefined && certificate.x509.checkPrivateKey(createPrivateKey(key)),
  };
}

/** Returns a digest of everything but the agent's state. */
export function digestOfFiles(disk: DirectoryDisk): string {
  const installed = [...disk.snapshot()].filter(([path]) => !path.startsWith(stateDirectory));
  return hash('sha256', JSON.stringify(installed));
}

/** Returns the rotated CAs that have not signed all the node's certificates. */
export function missedRotations(node: SimulatedNode, site: SiteConfiguration, now: number): CaKind[] {
  const { outdated } = readDisk(node, site, now);
  return [...site.rotatedAt.keys()].filter((kind) =>
    outdated.includes(kind === 'TLS_CERTIFICATE' ? 'tlsCa' : 'sshCa'),
  );
}

/** @param now the true time, in Unix milliseconds */
export function readDisk({ identity }: SimulatedNode, site: SiteConfiguration, now: number): DiskTruth {
  const disk = site.diskOf(identity);
  const token = readToken(disk);
  const tls = readTls(disk, now);
  const ssh = readSsh(disk);
  const proxy = site.proxies.includes(identity) ? readProxy(disk) : undefined;
  const credentials = { token, tls, ssh, ...proxy };
  const problems = Object.entries(credentials).flatMap(([name, credential]) => {
    if (credential === undefined) return `${name} is missing`;
    if (!credential.hasKey) return `${name} lacks its key`;
    if (credential.from > now) return `${name} is not yet valid`;
    return credential.to <= now ? `${name} has expired` : [];
  });
  const wanted = site.grant(identity);
  const motd = disk.read(paths.motd);
  const [ca] = site.authorities.tls.current.chain;
  const isSigned = Object.values({ tls, ...proxy }).every((each) => ca && each?.x509.verify(ca.publicKey));
  const isCurrent = {
    motd: motd?.replaceAll(localEdit, '') === wanted.motd,
    claims: isDeepStrictEqual(token?.collectives, [wanted.collective]),
    names: isDeepStrictEqual(tls?.names, wanted.names),
    proxyNames: proxy === undefined || isDeepStrictEqual(proxy.site?.names, wanted.names),
    firewall: (disk.read(paths.firewall) !== undefined) === (wanted.blocked === identity),
    password: disk.read(paths.password) === wanted.password,
    directory: tls?.directory === wanted.directory,
    tlsCa: isSigned && tls?.caPem?.includes(String(ca).trim()),
    sshCa: ssh?.bytes.includes(publicBytes(site.authorities.ssh.current)),
  };
  const outdated = Object.entries(isCurrent).flatMap(([part, matches]) => (matches ? [] : part));
  return {
    problems,
    expiresAt: Math.min(...Object.values(credentials).flatMap((credential) => credential?.to ?? [])),
    serials: [tls, proxy?.site, proxy?.client]
      .flatMap((each) => each?.x509.serialNumber ?? [])
      .concat(ssh?.serial ?? [])
      .sort(),
    outdated,
    isOutdated: outdated.length > 0,
    isModified: motd?.includes(localEdit) === true || disk.read(paths.issue) === undefined,
  };
}

function readToken(disk: DirectoryDisk) {
  const text = disk.read(paths.token);
  const seed = disk.read(paths.seed);
  if (text === undefined) return undefined;
  const { iat = 0, exp = 0, public_key: publicKey, collectives } = decodeJwt(text.trim());
  const key = seed && publicBytes(ed25519KeyFromSeed(Buffer.from(seed.trim(), 'hex'))).toString('hex');
  return { from: iat * 1_000, to: exp * 1_000, hasKey: key === publicKey, collectives };
}

/** A renewal can leave a certificate behind in the other directory, so the newest one that has started counts. */
function readTls(disk: DirectoryDisk, now: number) {
  const found = tlsDirectories.flatMap((directory) => {
    const certificate = readCertificate(disk, `${directory}/cert.pem`);
    return certificate ? { ...certificate, directory, caPem: disk.read(`${directory}/ca.pem`) } : [];
  });
  return found.sort((a, b) => b.from - a.from).find(({ from }) => from <= now) ?? found[0];
}

function readProxy(disk: DirectoryDisk) {
  return {
    site: readCertificate(disk, paths.siteCertificate),
    client: readCertificate(disk, paths.clientCertificate),
  };
}

/** The layout is in OpenSSH's PROTOCOL.certkeys. A node's host key never changes. */
function readSsh(disk: DirectoryDisk) {
  const base64 = disk.read(paths.ssh)?.split(' ')[1];
  if (base64 === undefined) return undefined;
  const bytes = Buffer.from(base64, 'base64');
  const skip = (at: number) => at + 4 + bytes.readUInt32BE(at);
  const time = (at: number) => Number(bytes.readBigUInt64BE(at)) * 1_000;
  const serialAt = skip(skip(skip(0)));
  const validityAt = skip(skip(serialAt + 12));
  const serial = String(bytes.readBigUInt64BE(serialAt));
  return { from: time(validityAt), to: time(validityAt + 8), hasKey: true, serial, bytes };
}

function publicBytes(key: KeyObject): Buffer {
  return Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x ?? '', 'base64url');
}

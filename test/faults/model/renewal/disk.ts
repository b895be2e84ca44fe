// Reads what a node really has from its installed files, without the agent's manifest or its credential parsers.

import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { decodeJwt } from 'jose';
import { ed25519KeyFromSeed } from '../../../../shared/trust/raw-keys.js';
import type { SimulatedNode } from '../../simulation/node.js';
import { type SiteConfiguration, tlsDirectories } from './site-configuration.js';

/** Relative to the node's directory. */
export const paths = {
  motd: 'helper-files/etc/motd',
  issue: 'helper-files/etc/issue',
  token: 'server.jwt',
  seed: 'server.seed',
  ssh: 'helper-files/etc/ssh/ssh_host_ed25519_key-cert.pub',
};

/** A local edit appends this, so that the delivered content stays recognisable. */
export const localEdit = ' # edited';

export interface DiskTruth {
  /** One entry for each credential that is not valid. */
  readonly problems: readonly string[];
  readonly expiresAt: number;
  /** The parts that differ from the site's current configuration, apart from local edits. */
  readonly outdated: readonly string[];
  readonly isOutdated: boolean;
  readonly isModified: boolean;
}

export function readText(node: SimulatedNode, path: string): string | undefined {
  return node.files.snapshot().get(`${node.directory}/${path}`)?.content.toString();
}

/** Returns the sorted DNS names. */
export function namesOf({ subjectAltName = '' }: X509Certificate): string[] {
  return subjectAltName.replaceAll('DNS:', '').split(', ').sort();
}

/** @param now the true time, in Unix milliseconds */
export function readDisk(node: SimulatedNode, site: SiteConfiguration, now: number): DiskTruth {
  const [token, tls, ssh] = [readToken(node), readTls(node, now), readSsh(node)];
  const problems = Object.entries({ token, tls, ssh }).flatMap(([name, credential]) => {
    if (credential === undefined) return `${name} is missing`;
    if (!credential.hasKey) return `${name} lacks its key`;
    if (credential.from > now) return `${name} is not yet valid`;
    return credential.to <= now ? `${name} has expired` : [];
  });
  const wanted = site.grant(node.identity);
  const motd = readText(node, paths.motd);
  const [ca] = site.authorities.tls.current.chain;
  const isCurrent = {
    motd: motd?.replaceAll(localEdit, '') === wanted.motd,
    claims: isDeepStrictEqual(token?.collectives, [wanted.collective]),
    names: tls && isDeepStrictEqual(namesOf(tls.certificate), wanted.names),
    directory: tls?.directory === wanted.directory,
    tlsCa: ca && tls?.certificate.verify(ca.publicKey) && tls.caPem?.includes(ca.toString().trim()),
    sshCa: ssh?.bytes.includes(publicBytes(site.authorities.ssh.current)),
  };
  const outdated = Object.entries(isCurrent).flatMap(([part, matches]) => (matches ? [] : part));
  return {
    problems,
    expiresAt: Math.min(...[token, tls, ssh].flatMap((credential) => credential?.to ?? [])),
    outdated,
    isOutdated: outdated.length > 0,
    isModified: motd?.includes(localEdit) === true || readText(node, paths.issue) === undefined,
  };
}

function readToken(node: SimulatedNode) {
  const [text, seed] = [readText(node, paths.token), readText(node, paths.seed)];
  if (text === undefined) return undefined;
  const { iat = 0, exp = 0, public_key: publicKey, collectives } = decodeJwt(text.trim());
  const key = seed && publicBytes(ed25519KeyFromSeed(Buffer.from(seed.trim(), 'hex'))).toString('hex');
  return { from: iat * 1_000, to: exp * 1_000, hasKey: key === publicKey, collectives };
}

/** A renewal can leave a certificate behind in the other directory, so the newest one that has started counts. */
function readTls(node: SimulatedNode, now: number) {
  const found = tlsDirectories.flatMap((directory) => {
    const [pem, key, caPem] = ['cert', 'key', 'ca'].map((name) =>
      readText(node, `helper-files${directory}/${name}.pem`),
    );
    if (pem === undefined) return [];
    const certificate = new X509Certificate(pem);
    const hasKey = key !== undefined && certificate.checkPrivateKey(createPrivateKey(key));
    const [from, to] = [Date.parse(certificate.validFrom), Date.parse(certificate.validTo)];
    return { from, to, hasKey, certificate, directory, caPem };
  });
  return found.sort((a, b) => b.from - a.from).find(({ from }) => from <= now) ?? found[0];
}

/** The layout is in OpenSSH's PROTOCOL.certkeys. A mock node's host key never changes. */
function readSsh(node: SimulatedNode) {
  const base64 = readText(node, paths.ssh)?.split(' ')[1];
  if (base64 === undefined) return undefined;
  const bytes = Buffer.from(base64, 'base64');
  const skip = (at: number) => at + 4 + bytes.readUInt32BE(at);
  const time = (at: number) => Number(bytes.readBigUInt64BE(at)) * 1_000;
  const serialAt = skip(skip(skip(0)));
  const validityAt = skip(skip(serialAt + 12));
  return { from: time(validityAt), to: time(validityAt + 8), hasKey: true, bytes };
}

function publicBytes(key: KeyObject): Buffer {
  return Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x ?? '', 'base64url');
}

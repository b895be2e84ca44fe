// Finds the private keys among a backup's files by their content, because a key can have copies under any name.

import { createPublicKey, hash, type KeyObject } from 'node:crypto';
import { join } from 'node:path';
import { parsePrivateKey, parseSshAuthority } from '../../../services/provisioner/offline/authorities.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import { type CaKind, caKinds, filesOfCa, siteFiles } from '../file-table.ts';
import { hostPathOf, siteFile } from '../layout.ts';
import { readSettings } from '../settings.ts';

/** The files with the key of each current CA, and those with any other key. Paths are relative to the site. */
export type HeldKeys = Readonly<Record<CaKind | 'other', string[]>>;

/** The provisioner's setting for the file that identifies each CA. */
const caSettings = { site: 'tls.ca', node: 'certificates.ca_cert', ssh: 'certificates.ssh_ca_key' };

/** @param names the files of the backup */
export function findKeys(site: string, names: readonly string[]): HeldKeys {
  const held: HeldKeys = { site: [], node: [], ssh: [], other: [] };
  const cas = caKinds.map((kind) => ({ kind, hashes: hashesOfCa(site, kind) }));
  const fixedKeys = siteFiles
    .filter(({ restore }) => restore === 'fixed-key')
    .map(({ path }) => siteFile(site, path));
  for (const name of names) {
    const text = textOf(join(site, name));
    const keys = hashesOfKeys(text);
    const matching = cas.filter(({ hashes }) => hashes.some((each) => keys.includes(each)));
    for (const { kind } of matching) held[kind].push(name);
    const hasKey = text.includes('PRIVATE KEY-----') || fixedKeys.includes(join(site, name));
    if (hasKey && matching.length === 0) held.other.push(name);
  }
  return held;
}

/** During a rotation, a file of certificates has both the old CA and the new one. */
function hashesOfCa(site: string, kind: CaKind): string[] {
  const { key, bundle = key } = filesOfCa(kind);
  const path = readSettings(site, 'provisioner').get(caSettings[kind]) ?? siteFile(site, bundle);
  const text = textOf(hostPathOf(site, path));
  return kind === 'ssh'
    ? hashesOfKeys(text)
    : (ignoreErrors(() => parseCertificates(text).map(keySha256)) ?? []);
}

/** Returns the hash of the public key for each unencrypted private key in the text. */
function hashesOfKeys(text: string): string[] {
  const blocks = text.match(/-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*-----END [A-Z ]*PRIVATE KEY-----/g) ?? [];
  return blocks
    .flatMap((pem) => ignoreErrors(() => parseKey(pem)) ?? [])
    .map((key) => hash('sha256', createPublicKey(key).export({ type: 'spki', format: 'der' })));
}

function parseKey(pem: string): KeyObject {
  return pem.startsWith('-----BEGIN OPENSSH') ? parseSshAuthority(pem) : parsePrivateKey(pem, 'the key');
}

function textOf(path: string): string {
  return ignoreErrors(() => readTextFile(path, maxFileBytes.tls, { regularOnly: true })) ?? '';
}

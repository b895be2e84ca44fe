// Checks the directory of `slipway operator add --pem`, lists its files, and describes how a client uses them.

import { createPublicKey, hash, type X509Certificate } from 'node:crypto';
import { lstatSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { parseHostPort } from '../../../shared/net/addresses.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { readCertificate } from '../../../shared/tls/certificate-facts.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import { CommandError } from '../../command-error.ts';
import type { AccessFile } from '../../connection/access-file.ts';
import type { NewFile } from '../../files/write.ts';
import { sitePaths } from '../../site/file-table.ts';
import { siteFile } from '../../site/layout.ts';
import { certificatesIn, type Holder, holderOf, type OperatorSite } from '../../site/operators.ts';

/** In the order of writing. The key comes first, because it identifies the holder after an interrupted call. */
const parts = ['key', 'cert', 'ca'] as const;
type Part = (typeof parts)[number];

function pathOf(directory: string, part: Part): string {
  return join(directory, `${part}.pem`);
}

export function pemPaths(directory: string): string[] {
  return parts.map((part) => pathOf(directory, part));
}

export function pemFiles(directory: string, access: AccessFile): NewFile[] {
  return parts.map((part) => ({
    path: pathOf(directory, part),
    text: access[part],
    isPrivate: part === 'key',
  }));
}

/**
 * Returns the files in the directory that an earlier call wrote for this name and site. No other file is replaced.
 *
 * @param earlier the certificates that the site has issued for the name
 * @throws CommandError if one of the three files exists and is something else
 */
export function checkPemDirectory(directory: string, name: string, earlier: readonly Holder[]): string[] {
  const existing: string[] = [];
  for (const part of parts) {
    const path = pathOf(directory, part);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined) continue;
    // Other programs may use a CA file that stands alone, or the target of a link.
    const isShared = (part === 'ca' && existing.length === 0) || !stats.isFile();
    if (isShared || !ignoreErrors(() => belongsTo(earlier, part, path)))
      throw new CommandError(
        `${path} already exists, and is not a file that this site wrote for ${name}; move it, or choose another --pem`,
      );
    existing.push(path);
  }
  return existing;
}

function belongsTo(earlier: readonly Holder[], part: Part, path: string): boolean {
  const isOwnKey = (keyHash: string) => earlier.some((each) => each.keyHash === keyHash);
  switch (part) {
    case 'key': {
      const key = createPublicKey(readTextFile(path, maxFileBytes.tls));
      return isOwnKey(hash('sha256', key.export({ type: 'spki', format: 'der' })));
    }
    case 'cert':
      return certificatesIn(path).map(keySha256).some(isOwnKey);
    case 'ca':
      return certificatesIn(path).some((ca) => earlier.some((each) => each.certificate.verify(ca.publicKey)));
  }
}

/**
 * Returns a line for each address. Slipway's own client accepts the provisioner by its role, but other gRPC clients
 * need a name that is in its certificate.
 *
 * @param addresses separated by commas
 */
export function connectionLines({ directory }: OperatorSite, addresses: string): string[] {
  const path = siteFile(directory, sitePaths.provisionerCert);
  const certificate = ignoreErrors(() => holderOf(certificatesIn(path)))?.certificate;
  return addresses
    .split(',')
    .map((address) => `Connect to ${address}${serverNameAdvice(parseHostPort(address).host, certificate)}.`);
}

function serverNameAdvice(host: string, certificate: X509Certificate | undefined): string {
  if (certificate === undefined)
    return `. If the provisioner's certificate lacks ${host}, set the TLS server name to a name that it has`;
  const match = isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host, { subject: 'never' });
  if (match !== undefined) return '; the TLS server name needs no override';
  const names = readCertificate(certificate.raw)
    .names.filter(({ kind, value }) => kind === 'DNS' && !value.includes('*'))
    .map(({ value }) => value);
  // Discovery's certificate has the site's other names too.
  const name = names.includes('provisioner') ? 'provisioner' : names[0];
  if (name === undefined) return ` after you have added ${host} to the provisioner's certificate`;
  return ` with the TLS server name ${printable(name)}, because the provisioner's certificate lacks ${host}`;
}

// Reads the public certificates that the site's commands leave beside the site CA's certificate.

import type { X509Certificate } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { maxFileBytes, readTextFileAsync } from '../../../../shared/files/text-file.ts';
import { parseCertificates } from '../../../../shared/tls/certificate-chain.ts';
import { isCertificateFile, issuedDirectory } from '../../../../shared/tls/issued-directory.ts';

/** The other files in that directory are never opened, because the CA's key can be among them. */
const ownFiles = ['operator.pem', 'viewer.pem'];

export class IssuedFiles {
  readonly #directory: string;
  /** The change time of each file that has been read. */
  #read = new Map<string, number>();

  /** @param caFile the setting `tls.ca` */
  constructor(caFile: string) {
    this.#directory = dirname(caFile);
  }

  /** Makes the next call read every file again. */
  reset(): void {
    this.#read = new Map();
  }

  /** Returns the certificates in new and changed files. Never rejects: many hosts lack the files, or may not read them. */
  async readChanged(): Promise<X509Certificate[]> {
    const issued = await readdir(join(this.#directory, issuedDirectory)).catch(() => []);
    const names = [
      ...ownFiles,
      ...issued.filter(isCertificateFile).map((name) => join(issuedDirectory, name)),
    ];
    const read = new Map<string, number>();
    const certificates: X509Certificate[] = [];
    for (const name of names) {
      const path = join(this.#directory, name);
      const changedAt = (await stat(path).catch(() => undefined))?.ctimeMs;
      if (changedAt === undefined) continue;
      read.set(name, changedAt);
      if (this.#read.get(name) !== changedAt) certificates.push(...(await certificatesIn(path)));
    }
    this.#read = read;
    return certificates;
  }
}

function certificatesIn(path: string): Promise<X509Certificate[]> {
  return readTextFileAsync(path, maxFileBytes.tls, { regularOnly: true })
    .then(parseCertificates)
    .catch(() => []);
}

// Reads the TLS files that a connection URL names. The driver reads them only as UTF-8, and without a size limit.

import { messageOf } from '../../../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../../../shared/files/text-file.js';

/** The TLS option for each parameter of the URL. */
const optionNames = { sslrootcert: 'ca', sslcert: 'cert', sslkey: 'key' } as const;

/**
 * Returns the contents of the files as TLS options.
 *
 * @throws Error that names the parameter and the file, with the file system's `code`
 */
export function readTlsFiles(url: string): { ca?: string; cert?: string; key?: string } {
  const parameters = new URLSearchParams(/\?.*/.exec(url)?.[0]);
  const options = Object.entries(optionNames).flatMap(([parameter, option]) => {
    const path = parameters.getAll(parameter).at(-1);
    if (!path) return [];
    try {
      return [[option, readTextFile(path, maxFileBytes.tls, { regularOnly: true })]];
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      throw Object.assign(new Error(`${parameter} ${path}: ${messageOf(cause)}`, { cause }), { code });
    }
  });
  return Object.fromEntries(options);
}

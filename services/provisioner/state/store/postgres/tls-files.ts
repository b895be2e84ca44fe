// Reads the TLS files of a database connection, from its parameters or from libpq's default locations.

import { existsSync } from 'node:fs';
import { messageOf } from '../../../../../shared/errors.ts';
import { expandHome } from '../../../../../shared/files/home.ts';
import { maxFileBytes, readTextFile } from '../../../../../shared/files/text-file.ts';
import { systemCaBundles } from '../../../../../shared/tls/system-cas.ts';
import type { UrlParameters } from './url.ts';

export interface TlsFiles {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

const files = [
  { parameter: 'sslrootcert', option: 'ca', standard: '~/.postgresql/root.crt' },
  { parameter: 'sslcert', option: 'cert', standard: '~/.postgresql/postgresql.crt' },
  { parameter: 'sslkey', option: 'key', standard: '~/.postgresql/postgresql.key' },
] as const;

/** Adds the files in `~/.postgresql` that exist, unless the parameters name others. */
export function withStandardFiles(parameters: UrlParameters, env: NodeJS.ProcessEnv): UrlParameters {
  const paths = files.map(({ parameter, standard }) => [parameter, expandHome(standard, env)] as const);
  return { ...Object.fromEntries(paths.filter(([, path]) => existsSync(path))), ...parameters };
}

/**
 * Returns the contents of the files as TLS options.
 *
 * @throws Error that names the parameter and the file, with the file system's `code`
 */
export function readTlsFiles(parameters: UrlParameters, env: NodeJS.ProcessEnv): TlsFiles {
  const options = files.flatMap(({ parameter, option }) => {
    const isSystem = option === 'ca' && parameters[parameter] === 'system';
    // Without a bundle, the CAs of Node.js apply.
    const path = isSystem ? env.SSL_CERT_FILE || systemCaBundles.find(existsSync) : parameters[parameter];
    if (path === undefined) return [];
    try {
      return [[option, readTextFile(path, maxFileBytes.tls, { regularOnly: true })]];
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      throw Object.assign(new Error(`${parameter} ${path}: ${messageOf(cause)}`, { cause }), { code });
    }
  });
  return Object.fromEntries(options);
}

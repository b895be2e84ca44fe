// Looks up a database password in libpq's password file.

import { statSync } from 'node:fs';
import { errorCode, messageOf } from '../../../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../../../shared/files/text-file.ts';
import type { Server } from './url.ts';

const field = String.raw`((?:\\.|[^\\:])*)`;
/** `host:port:database:user:password`. */
const linePattern = new RegExp(`^${field}:${field}:${field}:${field}:(.+)`);

/**
 * Returns the password of the first matching line.
 *
 * @throws Error with the SQLSTATE of a failed login, if there is none or the file is unusable
 */
export function passwordFromFile(
  path: string,
  { host, port }: Server,
  database: string,
  user: string,
): string {
  const missing = (why: string) =>
    Object.assign(
      new Error(`the server requires a password, but the URL and PGPASSWORD have none, and ${path} ${why}`),
      {
        code: '28000',
      },
    );
  let text: string | undefined;
  try {
    const isPrivate = (statSync(path).mode & 0o077) === 0;
    if (isPrivate) text = readTextFile(path, maxFileBytes.credential, { regularOnly: true });
  } catch (error) {
    throw missing(errorCode(error) === 'ENOENT' ? 'does not exist' : `is unusable: ${messageOf(error)}`);
  }
  if (text === undefined) throw missing('is ignored because other users have access to it (run chmod 600)');
  const wanted = [host.startsWith('/') ? [host, 'localhost'] : [host], [String(port)], [database], [user]];
  for (const line of text.split(/\r?\n/)) {
    const fields = (linePattern.exec(line) ?? []).slice(1).map((value) => value.replace(/\\([:\\])/g, '$1'));
    const matches = wanted.every((values, index) => ['*', ...values].includes(fields[index] ?? ''));
    if (matches && fields[4] !== undefined) return fields[4];
  }
  throw missing(`has no line for ${host}:${port}:${database}:${user}`);
}

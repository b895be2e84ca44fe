// Copies the files that `init --force` is about to change or remove.

import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';
import { decodeToken } from '../../../shared/trust/compact-token.ts';
import type { NewFile } from '../../files/write.ts';
import { siteDirectories } from '../file-table.ts';

/**
 * Returns the paths of the copies, which are in a new private directory of the site.
 *
 * @param removed the paths of files that are copied whatever their content is
 */
export function keepEdits(
  site: string,
  files: readonly NewFile[],
  removed: readonly string[],
  now: Date,
): string[] {
  const edited = files.filter(
    ({ path, text }) => existsSync(path) && comparable(readFileSync(path, 'utf8')) !== comparable(text),
  );
  const paths = [...edited.map(({ path }) => path), ...removed];
  if (paths.length === 0) return [];
  mkdirSync(join(site, siteDirectories.replaced), { recursive: true });
  const directory = mkdtempSync(join(site, siteDirectories.replaced, `${now.toISOString().slice(0, 10)}-`));
  return paths.map((path) => {
    const copy = join(directory, basename(path));
    copyFileSync(path, copy);
    return copy;
  });
}

/** Reduces each token to the claims that do not change every time it is issued. */
function comparable(text: string): string {
  return text.replaceAll(/\beyJ[\w.-]+/g, (token) => {
    const claims = ignoreErrors(() => [...decodeToken(token).claims]);
    return claims
      ? JSON.stringify(claims.filter(([name]) => !['iat', 'nbf', 'exp', 'jti'].includes(name)))
      : token;
  });
}

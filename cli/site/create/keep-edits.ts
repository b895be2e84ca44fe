// Copies the files whose content `init --force` is about to change.

import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.js';
import { decodeToken } from '../../../shared/trust/compact-token.js';
import type { NewFile } from '../../files/write.js';
import { siteDirectories } from '../file-table.js';

/** Returns the paths of the copies, which are in a new private directory of the site. */
export function keepEdits(site: string, files: readonly NewFile[], now: Date): string[] {
  const edited = files.filter(
    ({ path, text }) => existsSync(path) && comparable(readFileSync(path, 'utf8')) !== comparable(text),
  );
  if (edited.length === 0) return [];
  mkdirSync(join(site, siteDirectories.replaced), { recursive: true });
  const directory = mkdtempSync(join(site, siteDirectories.replaced, `${now.toISOString().slice(0, 10)}-`));
  return edited.map(({ path }) => {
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

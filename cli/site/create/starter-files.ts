// Decides whether a site has the unlimited token and the starter helper. No setting marks a production site, so the
// site's own files and settings decide.

import { existsSync } from 'node:fs';
import { basename, isAbsolute } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { splitWords } from '../../../shared/process/shell-words.ts';
import { type ProvisioningClaims, readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { sitePaths } from '../file-table.ts';
import { hostPathOf, siteFile } from '../layout.ts';
import type { ExistingSettings } from './existing-settings.ts';
import { helperScript } from './templates.ts';

/** Returns true if an existing site has the unlimited token of `init`, or has lost it and still runs the starter helper. */
export function hasUnlimitedToken(site: string, existing: ExistingSettings): boolean {
  const settings = existing.provisioner?.editor.values;
  const isLimited = isTokenLimited(site);
  // The operator of a production site may have chosen the same file name for a token of their own.
  if (isLimited === undefined) return namesToken(existing) && runsStarterHelper(site, settings?.helper);
  if (isLimited) return false;
  if (namesToken(existing)) return true;
  // The settings that would name the token are lost, or older than expiry_files.
  return settings?.expiry_files === undefined && existsSync(siteFile(site, sitePaths.signingKey));
}

/** Returns true if the settings name the token of `init`, but the file is missing or damaged. */
export function hasLostToken(site: string, existing: ExistingSettings): boolean {
  return isTokenLimited(site) === undefined && namesToken(existing);
}

/** Returns undefined if the file is missing or damaged. */
function isTokenLimited(site: string): boolean | undefined {
  return ignoreErrors(() => readProvisioningToken(textOf(siteFile(site, sitePaths.token))).isLimited);
}

/** `init` writes relative paths. An absolute one is from user data, if the site's machine is also a node. */
function namesToken({ provisioner, agent }: ExistingSettings): boolean {
  const paths = [provisioner?.editor.values.expiry_files, agent?.editor.values.jwt_file].flat();
  return paths.some(
    (path) => typeof path === 'string' && !isAbsolute(path) && basename(path) === sitePaths.token,
  );
}

/** Returns the unlimited tokens in the site's token file and user data, or in copies of those files. */
export function unlimitedTokensIn(paths: readonly string[]): ProvisioningClaims[] {
  const tokens = paths
    .filter((path) => [sitePaths.token, sitePaths.userData].some((name) => name === basename(path)))
    .flatMap((path) => ignoreErrors(() => textOf(path).match(/\beyJ[\w.-]+/g)) ?? [])
    .flatMap((text) => ignoreErrors(() => readProvisioningToken(text)) ?? [])
    .filter(({ unlimitedSince }) => unlimitedSince !== undefined);
  return [...new Map(tokens.map((token) => [token.fingerprint, token])).values()];
}

/** Returns true if the `helper` setting runs the starter helper, or names the site's helper.sh, which is missing. */
export function runsStarterHelper(site: string, command: unknown): boolean {
  const [program, ...args] = ignoreErrors(() => splitWords(String(command ?? ''))) ?? [];
  if (program === undefined || args.length > 0) return false;
  const path = hostPathOf(site, program);
  return existsSync(path) ? isStarterHelper(path) : path === siteFile(site, sitePaths.helper);
}

/** Ignores comments, which differ between releases. */
export function isStarterHelper(path: string): boolean {
  const withoutComments = (script: string) => script.replaceAll(/^#.*\n/gm, '');
  return ignoreErrors(() => withoutComments(textOf(path))) === withoutComments(helperScript);
}

function textOf(path: string): string {
  return readTextFile(path, maxFileBytes.credential, { regularOnly: true });
}

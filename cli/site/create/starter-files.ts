// Decides whether a site has the unlimited token and the starter helper. No setting marks a production site, so the
// site's own files and settings decide.

import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { splitWords } from '../../../shared/process/shell-words.ts';
import { readProvisioningToken } from '../../../shared/trust/provisioning-token.ts';
import { sitePaths } from '../file-table.ts';
import { hostPathOf, siteFile } from '../layout.ts';
import type { ExistingSettings } from './existing-settings.ts';
import { helperScript } from './templates.ts';

/** Returns true if an existing site has the unlimited token, or has lost it while its settings still name it. */
export function hasUnlimitedToken(site: string, { provisioner, agent }: ExistingSettings): boolean {
  const path = siteFile(site, sitePaths.token);
  const isLimited = ignoreErrors(() => readProvisioningToken(textOf(path)).isLimited);
  if (isLimited !== undefined) return !isLimited;
  const settings = provisioner?.editor.values;
  // A production site has this setting, and its operator may have chosen the same name for a limited token.
  if (settings?.empty_store !== undefined) return false;
  const named = [settings?.expiry_files, agent?.editor.values.jwt_file].flat();
  return named.some((each) => typeof each === 'string' && basename(each) === sitePaths.token);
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

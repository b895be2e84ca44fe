// Finds a site that `slipway init` created.

import { dirname, resolve } from 'node:path';
import { Option } from 'commander';
import { Contexts, type Environment } from '../../client/contexts.js';
import { expandHome } from '../../shared/files/home.js';
import { UsageError } from '../command-error.js';
import { isSite, layoutOf } from './files.js';
import { sitePaths, systemDirectory } from './layout.js';

export interface SiteChoice {
  readonly site?: string;
  readonly context?: string | undefined;
}

/** Returns the `--site` option of a command that calls {@link findSite}. */
export function siteOption(): Option {
  return new Option(
    '--site <DIR>',
    `the site (default: the current directory, the current context's, or ${systemDirectory})`,
  );
}

/**
 * Returns the absolute path of the named site. Otherwise tries the working directory, the selected context's
 * directory and /etc/slipway.
 *
 * @throws UsageError if there is none; SettingsError if the context is unusable
 */
export function findSite({ site, context }: SiteChoice, env: Environment): string {
  const choose = (): string => {
    if (site !== undefined) return resolve(expandHome(site, env));
    if (context === undefined && isSite('.')) return resolve();
    const name = context ?? (env.SLIPWAY_CONTEXT?.trim() || Contexts.of(env)?.currentName());
    if (name === undefined) return systemDirectory;
    const { tls_ca: ca } = Contexts.required(env).read(name);
    if (ca === undefined)
      throw new UsageError(`the context ${name} does not lead to a site. Pass --site DIR.`);
    return resolve(ca, '../..');
  };
  const directory = choose();
  // The provisioner's directory in a compose site looks like a flat site.
  if (layoutOf(dirname(directory)) === 'compose') return dirname(directory);
  if (isSite(directory)) return directory;
  throw new UsageError(
    `found no site: ${directory} has no ${sitePaths.provisioner}. Run this command on the site's host, and pass --site with the directory that "slipway init" created.`,
  );
}

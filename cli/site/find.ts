// Finds a site that `slipway init` created.

import { realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { Option } from 'commander';
import { Contexts, type Environment } from '../../client/contexts.ts';
import { ignoreErrors } from '../../shared/errors.ts';
import { expandHome } from '../../shared/files/home.ts';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { UsageError } from '../command-error.ts';
import type { Terminal } from '../terminal.ts';
import { sitePaths } from './file-table.ts';
import { isSite, layoutOf, siteFile, systemDirectory } from './layout.ts';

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
 * directory and /etc/slipway. Warns if the caller named no site or context, and a context leads to a copy of the site.
 *
 * @throws UsageError if there is none; SettingsError if the context is unusable
 */
export function findSite({ site, context }: SiteChoice, { env, err }: Pick<Terminal, 'env' | 'err'>): string {
  if (site !== undefined) return siteAt(expandHome(site, env));
  const isHere = isSite('.');
  const named = context ?? (isHere ? undefined : env.SLIPWAY_CONTEXT?.trim() || undefined);
  if (named !== undefined) return siteOfContext(named, env);
  const directory = isHere ? siteAt('.') : currentSite(env);
  warnOfCopies(directory, env, err);
  return directory;
}

function currentSite(env: Environment): string {
  const name = Contexts.of(env)?.currentName();
  return name === undefined ? siteAt(systemDirectory) : siteOfContext(name, env);
}

function siteOfContext(name: string, env: Environment): string {
  const { tls_ca: ca } = Contexts.required(env).read(name);
  const whyNone = `the context ${name} does not lead to a site's directory on this machine`;
  if (ca === undefined) throw noSiteError(whyNone);
  return siteAt(resolve(ca, '../..'), whyNone);
}

/** Returns the site that a directory holds. @throws UsageError if there is none */
export function siteAt(path: string, whyNone?: string): string {
  const directory = resolve(path);
  // The provisioner's directory in a compose site looks like a flat site.
  if (layoutOf(dirname(directory)) === 'compose') return dirname(directory);
  if (isSite(directory)) return directory;
  throw noSiteError(whyNone ?? `${directory} has no ${sitePaths.provisioner}`);
}

function noSiteError(why: string): UsageError {
  return new UsageError(
    `this command runs on the site's host, but ${why}. Run it there, or pass --site with the directory that "slipway init" created.`,
  );
}

/**
 * A restore into another directory keeps the current context, in case the restore is a drill. That context still
 * connects to the restored services, so nothing else would show that a command uses the old files.
 */
function warnOfCopies(site: string, env: Environment, err: Terminal['err']): void {
  for (const name of ignoreErrors(() => Contexts.required(env).names()) ?? []) {
    const other = ignoreErrors(() => siteOfContext(name, env));
    if (other === undefined || !ignoreErrors(() => areCopies(site, other))) continue;
    err(
      `warning: using ${printable(site)}, but ${printable(other)} (context ${name}) may be a copy of this site. If the services use that copy, discard this command's result, and repeat it with --site. To end this warning, select the right context and remove the other (see "slipway context --help").\n`,
    );
  }
}

/** Compares the keys that verify tokens, which a CA rotation does not change. */
function areCopies(one: string, other: string): boolean {
  const keyOf = (site: string) =>
    readTextFile(siteFile(site, sitePaths.publicKey), maxFileBytes.tls, { regularOnly: true }).trim();
  return realpathSync(one) !== realpathSync(other) && keyOf(one) === keyOf(other);
}

// Decides whether `init` creates the key of the stored secrets. A new key would not decrypt those of an existing site.

import { existsSync } from 'node:fs';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { findKeyFile } from '../secrets-key.ts';
import { isPublishing } from '../settings.ts';

/**
 * @param site an absolute path
 * @param standardPath the absolute path at which `init` creates the key
 * @throws CommandError if the site can have stored secrets, and has lost their key
 */
export function needsNewDigestKey(site: string, standardPath: string): boolean {
  const named = findKeyFile(site);
  // A container or the service manager may provide a file outside the site.
  if (named?.isInSite && !existsSync(named.path) && isPublishing(site))
    throw new CommandError(
      `${printable(named.path)} is missing, and a new key would not decrypt the stored secrets. Nothing was changed. ` +
        'Take the file from a backup. If it is lost for good, write the output of "openssl rand -hex 32" to it, and repeat the command.',
    );
  return (named?.path ?? standardPath) === standardPath && !existsSync(standardPath);
}

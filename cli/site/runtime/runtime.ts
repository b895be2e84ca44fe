// Prepares this host to run a site whose files are in place.

import { printable } from '../../../shared/telemetry/printable.js';
import type { Terminal } from '../../terminal.js';
import { findUnreadable } from '../access/check.js';
import { grantAccess, type Readers } from '../access/grant.js';
import { services } from '../file-table.js';
import { writeGitignores } from '../gitignore.js';
import { createSecretsDirectory } from '../publishing.js';
import { installCompose } from './compose.js';
import { installUnits, startUnits } from './systemd.js';

/** `manual` leaves starting the services to the operator. */
export type Runtime = 'manual' | 'systemd' | 'compose' | 'kubernetes';

/**
 * Keeps the site's secrets out of git, and lets the services read their files. It then starts the systemd units, or leaves
 * the site ready for `docker compose up` or Helm.
 *
 * @param site an absolute path
 * @param readers the access that the services had in the site's original
 * @throws CommandError
 */
export async function installSite(
  site: string,
  runtime: Runtime,
  { err }: Pick<Terminal, 'err'>,
  readers: Readers = new Map(),
): Promise<void> {
  const warn = (message: string) => err(`warning: ${printable(message)}\n`);
  await createSecretsDirectory(site);
  for (const message of await writeGitignores(site)) warn(message);
  if (runtime === 'systemd') await installUnits();
  if (runtime === 'compose') await installCompose(site);
  await grantAccess(site, readers);
  for (const service of services)
    for (const { message } of await findUnreadable(site, service)) warn(message);
  if (runtime === 'systemd') await startUnits();
}

// Prepares this host to run a site whose files are in place.

import { printable } from '../../../shared/telemetry/printable.ts';
import type { Terminal } from '../../terminal.ts';
import { findUnreadable } from '../access/check.ts';
import { grantAccess, type Readers } from '../access/grant.ts';
import { services } from '../file-table.ts';
import { writeGitignores } from '../gitignore.ts';
import { createSecretsDirectory } from '../publishing.ts';
import { installCompose } from './compose.ts';
import type { ContainerEngine } from './container-engine.ts';
import { hasUnitFailed, installUnits, startUnits } from './systemd.ts';
import { waitForServices } from './wait-for-services.ts';

/** `manual` leaves starting the services to the operator. */
export type Runtime = 'manual' | 'systemd' | 'compose' | 'kubernetes';

export interface InstallOptions {
  /** Set for a Compose site. */
  readonly engine: ContainerEngine | undefined;
  /** The access that the services had in the site's original. */
  readonly readers?: Readers;
}

/**
 * Keeps the site's secrets out of git, and lets the services read their files. It then starts the systemd units and
 * waits until they answer, or leaves the site ready for `docker compose up` or Helm.
 *
 * @param site an absolute path
 * @throws CommandError
 */
export async function installSite(
  site: string,
  runtime: Runtime,
  terminal: Pick<Terminal, 'env' | 'err' | 'now'>,
  { engine, readers = new Map() }: InstallOptions,
): Promise<void> {
  const warn = (message: string) => terminal.err(`warning: ${printable(message)}\n`);
  await createSecretsDirectory(site);
  for (const message of await writeGitignores(site)) warn(message);
  if (runtime === 'systemd') await installUnits();
  if (runtime === 'compose') await installCompose(site, engine?.isRootless === true);
  await grantAccess(site, readers);
  for (const service of services)
    for (const { message } of await findUnreadable(site, service)) warn(message);
  if (runtime !== 'systemd') return;
  await startUnits();
  await waitForServices(site, terminal, { hasFailed: hasUnitFailed });
}

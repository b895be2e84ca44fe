// Prepares this host to run a site whose files are in place.

import { installCompose } from './compose.js';
import { startUnderSystemd } from './systemd.js';

/** `manual` leaves starting the services to the operator. */
export type Runtime = 'manual' | 'systemd' | 'compose';

/** Starts the systemd units, or makes the site ready for `docker compose up`. @throws CommandError */
export async function installRuntime(directory: string, runtime: Runtime): Promise<void> {
  if (runtime === 'systemd') await startUnderSystemd();
  if (runtime === 'compose') await installCompose(directory);
}

// Warns if the provisioner cannot start runs, for the commands that depend on one.

import type {
  GetStatusResponse,
  ProvisionerServiceService,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { obstacleOf } from '../../shared/grpc/obstacle.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { CommandError } from '../command-error.ts';
import { type Terminal, warnOnce } from '../terminal.ts';
import type { Connection } from './connect.ts';

/** Returns a warning for a request that has succeeded but needs a run. A failed status call gives none. */
export async function obstacleWarning(
  status: Promise<GetStatusResponse>,
  forUpdates = false,
): Promise<string | undefined> {
  try {
    const obstacle = obstacleOf(await status, forUpdates);
    return obstacle && `no node is configured while ${printable(obstacle.message)}`;
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

/** Prints the {@link obstacleWarning}, if there is one. */
export async function warnAboutObstacle(
  { client, call }: Connection<ProvisionerServiceService>,
  terminal: Pick<Terminal, 'err' | 'shownWarnings'>,
  forUpdates = false,
): Promise<void> {
  const warning = await obstacleWarning(call(client.getStatus, {}), forUpdates);
  if (warning !== undefined) warnOnce(terminal, warning);
}

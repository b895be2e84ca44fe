// Finds out why the provisioner cannot start runs, for the commands that depend on one.

import type {
  GetStatusResponse,
  ProvisionerServiceService,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { printable } from '../../shared/telemetry/printable.js';
import { CommandError } from '../command-error.js';
import type { Connection } from '../connection/connect.js';
import type { Terminal } from '../terminal.js';

export interface Obstacle {
  readonly message: string;
  /** True if it may end without an operator. */
  readonly isBrief: boolean;
}

/** Returns undefined if runs can start. */
export function obstacleOf(status: GetStatusResponse): Obstacle | undefined {
  const { pause, breaker, ready, notReadyBecause, credentials, cluster } = status;
  // A member that cannot provision hands its partitions to the others.
  const owners = cluster?.members.filter(({ partitions }) => partitions > 0);
  if (pause?.paused) return { message: 'the provisioner is paused; run slipway resume', isBrief: false };
  if (breaker?.open && (owners?.every((member) => member.status?.breakerOpen) ?? true)) {
    return {
      message: `the helper fails for every node (${breaker.reason}); see slipway status`,
      isBrief: false,
    };
  }
  if (!ready) return { message: `the provisioner is not ready: ${notReadyBecause}`, isBrief: true };
  const unusable = credentials.find(({ usable }) => !usable);
  if (unusable === undefined || owners?.every(({ name }) => name !== cluster?.answeredBy)) return undefined;
  return { message: `${unusable.name} is unusable: ${unusable.message}`, isBrief: true };
}

/** Returns a warning for a request that has succeeded but needs a run. A failed status call gives none. */
export async function obstacleWarning(status: Promise<GetStatusResponse>): Promise<string | undefined> {
  try {
    const obstacle = obstacleOf(await status);
    return obstacle && `no node is configured while ${printable(obstacle.message)}`;
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

/** Prints the {@link obstacleWarning}, if there is one. */
export async function warnAboutObstacle(
  { client, call }: Connection<ProvisionerServiceService>,
  terminal: Pick<Terminal, 'err'>,
): Promise<void> {
  const warning = await obstacleWarning(call(client.getStatus, {}));
  if (warning !== undefined) terminal.err(`warning: ${warning}\n`);
}

// Formats the one-line results of the commands that act on one node.

import { HostState, Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type {
  ProvisionHostResponse,
  ReleaseHostResponse,
  ReprovisionHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { stateName } from '../describe/states.ts';
import { enumName } from '../text/enum-name.ts';
import { formatWireDuration } from '../text/time.ts';
import { positionOrStep } from './rows.ts';

/** Shows whether the host is queued or already running. */
export function provisionLine(identity: string, { host }: ProvisionHostResponse): string {
  const name = printable(identity);
  if (host === undefined) return `${name} will be provisioned`;
  const position = positionOrStep(host);
  if (host.state !== HostState.RUNNING)
    return `${name} is ${stateName(host.state)}${position === '' ? '' : ` (${position})`}`;
  return `${name} is running${position === '' ? '' : ` at step ${position}`} (run ${printable(host.runId)})`;
}

/** Shows when the node will restart, and the run ID of the request. */
export function reprovisionLine(identity: string, response: ReprovisionHostResponse): string {
  const { message, restartingIn, runId } = response;
  const when = restartingIn === undefined ? 'soon' : `in ${formatWireDuration(restartingIn)}`;
  const detail = message === '' ? '' : `: ${printable(message)}`;
  return `${printable(identity)} restarts into provisioning mode ${when} (run ${printable(runId)})${detail}`;
}

/** Shows that the node accepted a restart or a shutdown. */
export function stopLine(
  identity: string,
  { message, runId }: { readonly message: string; readonly runId: string },
): string {
  return `${printable(identity)}: ${printable(message)} (run ${printable(runId)})`;
}

/** Shows the host's previous state, and the outcome of its run if one was active. */
export function releaseLine(
  identity: string,
  { previousState, runId, outcome }: ReleaseHostResponse,
): string {
  const run = runId === '' ? '' : `; its run ${printable(runId)} ended as ${enumName(Outcome, outcome)}`;
  return `${printable(identity)} is released; it was ${stateName(previousState)}${run}`;
}

/** Explains the risk of `slipway reprovision`, and names the safer command. */
export const reprovisionNote =
  'A reprovisioned node stays in provisioning mode until a run succeeds.\n' +
  'To change an enrolled node\'s files in place, use "slipway update" instead.\n';

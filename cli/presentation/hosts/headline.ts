// Formats the first sentence of `slipway why`: the most important fact about a host.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { HostState, Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import {
  Confirmation,
  type GetHostResponse,
  Host,
  type Run,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { isNoRevisionMessage } from '../../../shared/grpc/obstacle.js';
import { fromDuration } from '../../../shared/grpc/time.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { describeRunMessage, describeRunResult } from '../describe/outcomes.js';
import { nodeStateName, shortMessage } from '../fleet/lines.js';
import { enumName } from '../text/enum-name.js';
import { formatClock, formatDistance, formatSpan } from '../text/time.js';
import type { View } from '../text/view.js';
import { describeRollback } from './activation-failure.js';

/** Returns whether the host is queued or running. The headline then describes that state instead of the last run. */
export function isActive({ state }: Host): boolean {
  return state === HostState.QUEUED || state === HostState.RUNNING;
}

/** Returns the last run if it explains the node's state, in which case the headline describes it. */
export function headlineRunOf({
  host = Host.create(),
  runs: [run],
  record,
}: GetHostResponse): Run | undefined {
  if (isActive(host) || run === undefined) return undefined;
  // Older provisioners send no record. A looping node's run was confirmed, and its headline adds the loop.
  const isLooping = host.state === HostState.BACKING_OFF && record?.state === NodeState.WAITING;
  return record === undefined || isLooping || explains(run, record) ? run : undefined;
}

/** Returns the headline without final punctuation. */
export function headline(response: GetHostResponse, view: View): string {
  const { host = Host.create(), record } = response;
  const name = printable(host.identity);
  const run = headlineRunOf(response);
  if (run !== undefined) return `${name} ${describeLastRun(host, run, view)}`;
  if (isActive(host)) return `${name} ${describeActivity(host, view)}`;
  return `${name} ${record === undefined ? 'has no recorded runs' : describeRecord(record, view)}`;
}

/** Returns false if something has changed the node's state since the run, such as an operator's command. */
function explains({ outcome, confirmation, reason }: Run, record: NodeRecord): boolean {
  if (record.reason === 'NODE_RETIRED') return false;
  if (confirmation === Confirmation.CONFIRMED) return record.state === NodeState.CONFIRMED;
  if (outcome === Outcome.REFUSED) return record.state === NodeState.REFUSED;
  const hasFailed = confirmation === Confirmation.ACTIVATION_FAILED || reason !== '';
  if (hasFailed || confirmation === Confirmation.MISSED) return record.state === NodeState.FAILED;
  switch (outcome) {
    case Outcome.PROVISIONED:
      return record.state === NodeState.AWAITING_CONFIRMATION;
    case Outcome.DEFERRED:
      return record.state === NodeState.DEFERRED;
    case Outcome.SHUT_DOWN:
      return record.state === NodeState.SHUT_DOWN;
    case Outcome.SKIPPED_STALE:
      return record.reason === 'NODE_GONE';
    default:
      return record.state === NodeState.WAITING;
  }
}

function describeRecord(record: NodeRecord, view: View): string {
  const { state, stateSince, reason } = record;
  if (reason === 'NODE_RETIRED') return `is retired: ${shortMessage(record)}${atTime(stateSince, view)}`;
  const detail = [printable(reason), shortMessage(record)].filter((text) => text !== '');
  const since = stateSince === undefined ? '' : ` since ${formatClock(stateSince, view)}`;
  const summary =
    state === NodeState.FAILED
      ? `failed${atTime(stateSince, view)}`
      : `has been ${nodeStateName(state)}${since}`;
  return [summary, ...detail].join(': ');
}

function describeActivity({ state, stateSince, step, queuePlace }: Host, view: View): string {
  const duration = stateSince === undefined ? '' : ` for ${formatDistance(stateSince, view)}`;
  if (state === HostState.RUNNING) {
    return `has been running${duration}${step === Step.UNSPECIFIED ? '' : ` and is${atStep(step)}`}`;
  }
  return `has been queued${duration}${queuePlace > 0 ? ` and is at position ${queuePlace}` : ''}`;
}

function describeLastRun(host: Host, run: Run, view: View): string {
  if (run.confirmation === Confirmation.ACTIVATION_FAILED) {
    return `failed to activate its configuration ${describeRollback(run)}${atTime(run.confirmationAt, view)}`;
  }
  const when = atTime(endOf(run), view);
  // A node can confirm a run that failed or was interrupted after Configure.
  if (run.outcome === Outcome.PROVISIONED || run.confirmation === Confirmation.CONFIRMED) {
    return `was provisioned${when} ${describeConfirmation(host, run)}`;
  }
  const message = describeRunMessage(run);
  const detail = message === '' ? '' : `: ${message}`;
  switch (run.outcome) {
    case Outcome.FAILED:
      return `failed${atStep(run.lastStep)}: ${describeRunResult(run)}`;
    case Outcome.UPGRADE_FAILED:
      return `could not be upgraded: ${describeRunResult(run)}`;
    case Outcome.UPGRADED:
      return `was upgraded${when}${detail}`;
    case Outcome.DEFERRED:
      if (run.lastStep === Step.ENROL) return `is not enrolled yet${detail}`;
      if (run.lastStep === Step.ISSUE_CERTIFICATES)
        return `was deferred${when} because the certificate signer is unavailable${detail}`;
      if (isNoRevisionMessage(run.message)) return `was deferred${when}${detail}`;
      return `was deferred by the ${run.lastStep === Step.HELPER ? 'helper' : 'node'}${when}${detail}`;
    case Outcome.REFUSED:
      return `was refused${when}${detail}`;
    case Outcome.SHUT_DOWN:
      return `was shut down by the helper${when}${detail}`;
    case Outcome.SKIPPED_STALE:
      return `was skipped as stale${when}${detail}`;
    case Outcome.SUPERSEDED:
      return `had its run superseded${when}${detail}`;
    case Outcome.CANCELLED:
      return `had its run cancelled${when}${detail}`;
    case Outcome.UNSPECIFIED:
      return `had its run interrupted${atStep(run.lastStep)} because the provisioner exited`;
    default:
      return `finished its run${when} with an outcome unknown to this version${detail}`;
  }
}

function describeConfirmation({ state }: Host, run: Run): string {
  // Without a rollback, a provisioned host only backs off if it is looping.
  if (state === HostState.BACKING_OFF) return 'but keeps returning to provisioning mode';
  switch (run.confirmation) {
    case Confirmation.CONFIRMED: {
      const endedAt = endOf(run);
      if (endedAt === undefined || run.confirmationAt === undefined) return 'and confirmed';
      const delayMs = run.confirmationAt.getTime() - endedAt.getTime();
      return delayMs > 0 ? `and confirmed ${formatSpan(delayMs)} later` : 'and confirmed immediately';
    }
    case Confirmation.PENDING:
      return 'and has not confirmed yet';
    case Confirmation.MISSED:
      return 'but did not confirm in time';
    default:
      return 'but no confirmation was recorded';
  }
}

/** Falls back to the start of the run if its duration is unknown. */
function endOf({ startedAt, duration }: Run): Date | undefined {
  return startedAt && new Date(startedAt.getTime() + (duration === undefined ? 0 : fromDuration(duration)));
}

function atTime(date: Date | undefined, view: View): string {
  return date === undefined ? '' : ` at ${formatClock(date, view)}`;
}

function atStep(step: Step): string {
  const name = enumName(Step, step).toLowerCase().replaceAll('_', '-');
  return name === '' ? '' : ` at the ${name} step`;
}

// Converts hosts, runs and waits to their API form.

import { HostState, Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  Confirmation,
  type Host,
  type Run,
  type Wait,
  WaitCause,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { optionalTimestamp, toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import { activationReason } from '../../../shared/model/activation-failure.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { StepName } from '../model/event.ts';
import type { OutcomeKind } from '../model/outcome.ts';
import type { HostSummary, RunDetails } from '../monitoring/status/host-queries.ts';
import type { Wait as DomainWait } from '../monitoring/status/waits/wait.ts';

const none = Buffer.alloc(0);

/** Converts a host, including the result of its last run. */
export function toHost(host: HostSummary): Host {
  const { certificateSha256, lastRun } = host;
  return {
    identity: host.identity,
    state: HostState[host.state],
    stateSince: optionalTimestamp(host.since),
    stateUntil: optionalTimestamp(host.until),
    address: host.address,
    ...(isCallHome(host.address) && { callHome: true }),
    bootId: host.bootId,
    version: host.version,
    certificateSha256: certificateSha256 === '' ? none : Buffer.from(certificateSha256, 'hex'),
    discovery: host.discovery,
    admittedAt: optionalTimestamp(host.admittedAt),
    lastSightedAt: optionalTimestamp(host.lastSightedAt),
    queuePlace: host.queuePlace,
    runId: host.runId ?? '',
    step: toStep(host.step),
    failuresInARow: host.failuresInRow,
    lastOutcome: toOutcome(lastRun?.outcome),
    lastReason: lastRun?.reason ?? '',
    lastMessage: lastRun?.message ?? '',
    lastConfirmation: lastRun?.confirmation && Confirmation[lastRun.confirmation],
  };
}

/** Converts a run. Outcome and reason are unset while the run is in progress. */
export function toRun(run: RunDetails): Run {
  const { confirmed } = run;
  return {
    runId: run.runId,
    fence: BigInt(run.fence),
    bootId: run.bootId,
    startedAt: toTimestamp(run.startedAt),
    duration: run.durationMs === undefined ? undefined : toDuration(run.durationMs),
    outcome: toOutcome(run.outcome),
    reason: run.reason ?? '',
    message: run.message ?? '',
    lastStep: toStep(run.lastStep),
    unsettled: run.unsettled ?? false,
    confirmation: Confirmation[confirmed?.state ?? 'UNSPECIFIED'],
    confirmationAt: optionalTimestamp(confirmed?.at),
    earlier: run.earlier,
    activationMessage: run.activationMessage,
    activationReason:
      run.confirmation === 'ACTIVATION_FAILED' ? activationReason(run.activationCause) : undefined,
    cause: run.cause,
  };
}

export function toWait({ cause, until, details }: DomainWait): Wait {
  return { cause: WaitCause[cause], until: optionalTimestamp(until), message: details, details };
}

function toStep(step: StepName | undefined): Step {
  return Step[step ?? 'UNSPECIFIED'];
}

function toOutcome(outcome: OutcomeKind | undefined): Outcome {
  return Outcome[outcome ?? 'UNSPECIFIED'];
}

// Names the rolling operations, and the results and totals of rollouts.

import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import {
  type Rollout,
  type RolloutNode,
  RolloutOperation,
  RolloutResult,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { counted } from '../../../shared/text.ts';
import { enumName } from '../text/enum-name.ts';
import { joinLines } from '../text/multiline.ts';
import { capitalise, sentence } from '../text/sentence.ts';

/** By command. `done` completes "N nodes were ...". */
export const operations = {
  provision: { wire: RolloutOperation.PROVISION, done: 'provisioned', needsRuns: true },
  reprovision: { wire: RolloutOperation.REPROVISION, done: 'reprovisioned', needsRuns: true },
  restart: { wire: RolloutOperation.RESTART, done: 'restarted', needsRuns: false },
  shutdown: { wire: RolloutOperation.SHUTDOWN, done: 'shut down', needsRuns: false },
  update: { wire: RolloutOperation.UPDATE, done: 'updated', needsRuns: true },
} as const;

export type OperationName = keyof typeof operations;

export function operationOf({ operation }: Rollout): string {
  return enumName(RolloutOperation, operation).toLowerCase();
}

/** For JSON. People see {@link rolloutResult} instead. */
export function stateOf({ state }: Rollout): string {
  return enumName(RolloutState, state).toLowerCase();
}

/**
 * Returns the result to pass to `styledChangeResult`, so that rollouts and changes use the same words.
 *
 * @param change the change that started the rollout, if it is known; its result also covers waiting machines and later rollouts
 */
export function rolloutResult(rollout: Rollout, change?: Pick<Change, 'result'>): ChangeResult {
  const { state, operation, succeeded, failed, unfinished, servesFailedProfile } = rollout;
  if (change?.result) return change.result;
  if (state === RolloutState.RUNNING || state === RolloutState.STOPPING) return ChangeResult.RUNNING;
  if (failed > 0 || servesFailedProfile) return ChangeResult.FAILED;
  if (state === RolloutState.STOPPED || unfinished > 0) return ChangeResult.INCOMPLETE;
  if (operation === RolloutOperation.UPDATE && succeeded === 0) return ChangeResult.NO_UPDATES;
  return ChangeResult.SUCCEEDED;
}

/** Returns, for example, `failed`. An absent node is unfinished in the API. */
export function resultOf({ result, reason }: RolloutNode): string {
  return reason === 'ABSENT' ? 'absent' : enumName(RolloutResult, result).toLowerCase();
}

/** Returns, for example, `3 restarted, 1 failed, 6 untouched`. */
export function totalsOf(rollout: Rollout): string {
  const { succeeded, failed, skipped, unfinished, untouched, absent = 0 } = rollout;
  const done = Object.values(operations).find(({ wire }) => wire === rollout.operation)?.done ?? 'succeeded';
  const open = rollout.nodes - succeeded - failed - skipped - unfinished - untouched;
  const others = Object.entries({
    failed,
    skipped,
    absent,
    unfinished: unfinished - absent,
    'in progress': open,
    untouched,
  }).filter(([, nodes]) => nodes > 0);
  return [`${succeeded} ${done}`, ...others.map(([word, nodes]) => `${nodes} ${word}`)].join(', ');
}

/** Returns a sentence about what the rollout waits for, or an empty string. */
export function describeWaiting({ waitingFor }: Rollout): string {
  return waitingFor === undefined ? '' : sentence(`It waits for ${printable(waitingFor)}`);
}

export function rolloutTitle(rollout: Rollout): string {
  return `${capitalise(operationOf(rollout))} of ${counted(rollout.nodes, 'node')}`;
}

/** Returns a sentence, or an empty string. The provisioner's own messages name CLI flags and commands. */
export function stopCause({ stopReason, stopMessage, maxFailures }: Rollout): string {
  if (stopReason === 'MAX_FAILURES') return `It reached its limit of ${counted(maxFailures, 'failure')}.`;
  if (stopReason === 'PAUSED') return 'The site was paused at the time.';
  if (stopReason === 'PROFILES_CHANGED')
    return 'An edit has changed what the remaining nodes would receive, or cluster members have different profiles.';
  if (stopReason === 'SITE_UNAVAILABLE')
    return sentence(`The site could not prepare an update: ${joinLines(stopMessage)}`);
  return stopMessage && sentence(capitalise(joinLines(stopMessage)));
}

/** Returns true if an operator has caused the stop. */
export function isDeliberateStop({ stopReason }: Rollout): boolean {
  return ['OPERATOR', 'PROFILES_CHANGED', 'PAUSED', 'CANCELLED', 'RESTORED'].includes(stopReason);
}

// Classifies refused requests and failed updates: retry the node, give it a result, or stop the rollout.

import { findCause } from '../../../../shared/model/causes.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { hasServiceFinding } from '../../model/service-problems.ts';
import type { Refusal } from './context.ts';
import { canBeAbsent, failed, operations, skipped } from './operations.ts';
import { type NodeResult, profilesChanged, type Rollout } from './rollout.ts';
import type { End } from './transitions.ts';

/** An end that applies only after the node has been retried once for each of `retryDelaysMs`. */
export type Ending = End & { readonly retryDelaysMs?: readonly number[] };

/** Returns the node's ending, or else why the request is repeated. */
export function classifyRefusal(
  refusal: Refusal,
  operation: Rollout['operation'],
  record: NodeRecord | undefined,
): Ending | 'BUSY' | 'UNAVAILABLE' | 'UNANSWERED' {
  const { reason, message } = refusal;
  switch (reason) {
    case '':
    case 'OWNER_LOST':
      return 'UNANSWERED';
    case 'STOPPING':
    case 'NO_OWNER':
    case 'CALLS_LIMIT':
      return 'UNAVAILABLE';
    case 'NODE_BUSY':
      return 'BUSY';
    case 'PAUSED':
    case 'QUEUE_FULL':
      return { kind: 'UNTOUCHED', stop: refusal };
  }
  const result = (operations[operation].skippedReasons.includes(reason) ? skipped : failed)(reason, message);
  const mayBeAbsent = reason === 'UNREACHABLE' && record !== undefined && canBeAbsent(operation, record);
  return mayBeAbsent || reason === 'AGENT_TOO_OLD' ? endingOf(result) : { kind: 'RESULT', result };
}

/** Returns the ending for the result of an update. */
export function endingOf(result: NodeResult): Ending {
  const { reason, message } = result;
  switch (findCause(reason)?.rollout) {
    // The next probe shows whether the node is absent. Discovery ends a dead stream 15 s after the first attempt.
    case 'RETRY':
      return { kind: 'RESULT', result, retryDelaysMs: [2_000, 60_000] };
    case 'RETRY_THEN_STOP':
      return { kind: 'UNTOUCHED', stop: { reason, message }, retryDelaysMs: [0] };
    case 'STOP':
      return {
        kind: 'UNTOUCHED',
        stop: reason === profilesChanged.reason ? profilesChanged : { reason, message },
      };
    case 'SKIP':
      return { kind: 'RESULT', result: skipped(reason, message) };
    case 'EXEMPT':
      return { kind: 'RESULT', result, isExemptFromLimit: true };
    default:
      return { kind: 'RESULT', result };
  }
}

/** Fails a node that an earlier run has left with a finding about a service. The rollout continues with the others. */
export function withServiceFinding(
  ending: Ending,
  operation: Rollout['operation'],
  record: NodeRecord | undefined,
): Ending {
  if (!operations[operation].needsRuns) return ending;
  if (ending.kind !== 'RESULT' || record === undefined || !hasServiceFinding(record)) return ending;
  const { result, message } = ending.result;
  // A provisioning skips only configured nodes, to which it does not apply.
  const isSkipped = result === 'SKIPPED' && operation !== 'PROVISION';
  if (result !== 'SUCCEEDED' && !isSkipped) return ending;
  const outcome = isSkipped ? message : 'the node has this configuration';
  const text = `an earlier run has left a service that needs attention; ${outcome}`;
  return { kind: 'RESULT', result: failed('SERVICE_UNREPAIRED', text), isExemptFromLimit: true };
}

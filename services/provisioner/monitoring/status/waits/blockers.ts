// Waits that apply in several host states: a pause, an open circuit breaker, missing sightings and a pending
// confirmation.

import { count } from '../../../../../shared/text.js';
import {
  colon,
  formatAdvice,
  formatSpan,
  formatTimestamp,
  joinSentences,
} from '../../../diagnosis/format.js';
import { adviceFor } from '../../../diagnosis/remediation.js';
import type { HostFacts, Wait, WaitContext } from './wait.js';

/** Empty unless the provisioner is paused. */
export function pauseWait({ pause }: WaitContext): Wait[] {
  if (pause === undefined) return [];
  const by = pause.by === '' ? '' : ` by ${pause.by}`;
  const situation = `Provisioning was paused at ${formatTimestamp(pause.since)}${by}${colon(pause.message)}`;
  const consequence = 'No runs start and no hosts are admitted until an operator runs slipway resume';
  return [{ cause: 'PAUSED', until: undefined, message: joinSentences(situation, consequence) }];
}

/** Empty unless the helper's circuit breaker is open. */
export function breakerWait({ breaker, now }: WaitContext): Wait[] {
  const { open, failuresInRow, reason, message } = breaker;
  if (open === undefined) return [];
  const streak = `${count(failuresInRow, 'failure', 'failures')} in a row, most recently ${reason}${colon(message)}`;
  const situation = `The helper has failed for every node since ${formatTimestamp(open.since)}: ${streak}`;
  const consequence =
    'Runs are suspended until it recovers, except for one probe at a time, each with a different node';
  const until = open.nextProbeAt > now ? open.nextProbeAt : undefined;
  return [
    {
      cause: 'BREAKER',
      until,
      message: joinSentences(situation, consequence, formatAdvice(adviceFor(reason))),
    },
  ];
}

function leaseWait({ suspendedReason }: WaitContext): Wait[] {
  if (suspendedReason === undefined) return [];
  const advice = formatAdvice('Check that the provisioner can reach PostgreSQL');
  const message = joinSentences(`This member is suspended, because ${suspendedReason}`, advice);
  return [{ cause: 'NOT_LEADER', until: undefined, message }];
}

/** Returns the waits that block all runs. */
export function globalWaits(context: WaitContext): Wait[] {
  return [...pauseWait(context), ...leaseWait(context), ...breakerWait(context)];
}

/** Returns a wait for the next sighting, with a warning if no discovery service is connected. */
export function sightingWait({ discoveryMissing }: WaitContext, message: string): Wait {
  const missing = discoveryMissing === undefined ? '' : `No nodes can be sighted: ${discoveryMissing}`;
  return { cause: 'SIGHTING', until: undefined, message: joinSentences(missing, message) };
}

/** Advice for a node that is no longer sighted. */
export const checkReportingAdvice = 'Check that the node is running and reporting to discovery';

/**
 * Returns a wait for a sighting if the host is stale.
 *
 * @param consequence a clause describing what happens to the host without a new sighting
 */
export function staleWait(subject: HostFacts, context: WaitContext, consequence: string): Wait[] {
  const { isStale, lastSightedAt } = subject;
  if (!isStale || lastSightedAt === undefined) return [];
  const situation = `The node was last sighted ${formatSpan(context.now - lastSightedAt)} ago`;
  return [
    sightingWait(
      context,
      joinSentences(`${situation}, and ${consequence}`, formatAdvice(checkReportingAdvice)),
    ),
  ];
}

/** Empty unless a confirmation is pending. */
export function confirmationWait({ pending }: HostFacts): Wait[] {
  if (pending === undefined) return [];
  const { run, until } = pending;
  const lostReply = run.unsettled
    ? 'Its reply to Restart was lost, so only the confirmation can show that it restarted'
    : '';
  const situation =
    run.outcome === 'PROVISIONED'
      ? 'The node has not yet reported that it started with the new configuration'
      : 'The node was configured by a run that could not restart it, and may still restart by itself';
  const advice =
    "If the node is up, check that its agent can reach discovery. Otherwise, check the node's log";
  return [
    { cause: 'CONFIRMATION', until, message: joinSentences(situation, lostReply, formatAdvice(advice)) },
  ];
}

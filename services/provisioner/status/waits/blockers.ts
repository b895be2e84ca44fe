// Waits that apply in several host states: a pause, an open circuit breaker, missing sightings and a pending
// confirmation.

import { at, colon, count, helpOn, say, span, todo } from './format.js';
import type { HostFacts, Wait, WaitContext } from './wait.js';

/** Empty unless the provisioner is paused. */
export function pauseWait({ pause }: WaitContext): Wait[] {
  if (pause === undefined) return [];
  const by = pause.by === '' ? '' : ` by ${pause.by}`;
  const what = `The provisioner is paused since ${at(pause.since)}${by}${colon(pause.message)}`;
  const then = 'No run starts and no host is admitted until somebody resumes it';
  return [{ cause: 'PAUSED', until: undefined, message: say(what, then) }];
}

/** Empty unless the helper's circuit breaker is open. */
export function breakerWait({ breaker, now }: WaitContext): Wait[] {
  const { open, failuresInRow, reason, message } = breaker;
  if (open === undefined) return [];
  const row = `${count(failuresInRow, 'failure', 'failures')} in a row, the last ${reason}${colon(message)}`;
  const what = `The helper has failed for every node since ${at(open.since)}: ${row}`;
  const then = 'No run starts but one at a time to try it, each with another node, until it works again';
  const until = open.nextProbeAt > now ? open.nextProbeAt : undefined;
  return [{ cause: 'BREAKER', until, message: say(what, then, todo(helpOn(reason))) }];
}

/** Returns the waits that block all runs. */
export function standstill(circumstances: WaitContext): Wait[] {
  return [...pauseWait(circumstances), ...breakerWait(circumstances)];
}

/** Returns a wait for the next sighting, with a warning if no discovery service is connected. */
export function sightingWait({ discoveryMissing }: WaitContext, message: string): Wait {
  const missing = discoveryMissing === undefined ? '' : `Nothing is sighted now: ${discoveryMissing}`;
  return { cause: 'SIGHTING', until: undefined, message: say(missing, message) };
}

/** Advice for a node that is no longer sighted. */
export const seeThatItReports = 'See that the node runs and reports to discovery';

/**
 * Returns a wait for a sighting if the host is stale.
 *
 * @param consequence a clause describing what happens to the host without a new sighting
 */
export function staleWait(subject: HostFacts, circumstances: WaitContext, then: string): Wait[] {
  const { isStale, lastSightedAt } = subject;
  if (!isStale || lastSightedAt === undefined) return [];
  const what = `It was last sighted ${span(circumstances.now - lastSightedAt)} ago`;
  return [sightingWait(circumstances, say(`${what}, and ${then}`, todo(seeThatItReports)))];
}

/** Empty unless a confirmation is pending. */
export function confirmationWait({ pending }: HostFacts): Wait[] {
  if (pending === undefined) return [];
  const { run, until } = pending;
  const doubt = run.unsettled ? 'Its answer to Restart was lost, and only this will tell' : '';
  const what =
    run.outcome === 'PROVISIONED'
      ? 'The node is configured and has still to say that it came up'
      : 'The node has its configuration from a run that could not restart it, and may still restart by itself';
  const help = 'Where it is up, see that its agent reaches discovery; else look at the node’s log';
  return [{ cause: 'CONFIRMATION', until, message: say(what, doubt, todo(help)) }];
}

// Computes the waits of a host that is held, backing off or released.

import { staleAfterIntervals } from '../../fleet/staleness.js';
import type { ReleasedHost, RunRecord } from '../host-history.js';
import {
  breakerWait,
  confirmationWait,
  pauseWait,
  seeThatItReports,
  sightingWait,
  staleWait,
  standstill,
} from './blockers.js';
import { count, say, span, todo } from './format.js';
import { deferredByHelper, lastWords } from './last-run.js';
import type { HostFacts, Wait, WaitContext } from './wait.js';

export function heldWaits(subject: HostFacts, until: number, circumstances: WaitContext): Wait[] {
  const run = lastEnded(subject);
  const { said, help } = heldBecause(run);
  const message = say(said, whenHoldIsOver(run), todo(help));
  // A host that was provisioned or shut down needs no further run, so a pause or an open breaker does not affect
  // it.
  const stopped =
    run?.outcome === 'PROVISIONED' || run?.outcome === 'SHUT_DOWN' ? [] : standstill(circumstances);
  return [{ cause: 'HOLD', until, message }, ...confirmationWait(subject), ...stopped];
}

function heldBecause(run: RunRecord | undefined): ReturnType<typeof lastWords> {
  // A superseded run only leads to a hold if another provisioner superseded it.
  if (run?.outcome !== 'SUPERSEDED') return lastWords(run);
  return {
    said: `Another provisioner of the site works on it: ${run.message}`,
    help: 'Run one provisioner of the site only',
  };
}

function whenHoldIsOver(run: RunRecord | undefined): string {
  return run?.outcome === 'PROVISIONED' || run?.outcome === 'SHUT_DOWN'
    ? 'It stays known for a while, so that late sightings of it are not taken for new ones; a new boot in provisioning ' +
        'mode is queued at once'
    : 'After that it is released, and its next sighting admits it';
}

export function backingOffWaits(subject: HostFacts, until: number, circumstances: WaitContext): Wait[] {
  const run = lastEnded(subject);
  const isDeferred = subject.past.loop === undefined && run?.outcome === 'DEFERRED';
  const first: Wait = {
    cause: isDeferred ? 'DEFERRED' : 'BACKOFF',
    until,
    message: whyBackingOff(subject, run),
  };
  const sighting = staleWait(subject, circumstances, 'is released where it is not sighted before its time');
  return [
    first,
    ...confirmationWait(subject),
    ...(sighting.length > 0 ? sighting : unseen(circumstances)),
    ...standstill(circumstances),
  ];
}

/** Staleness is not evaluated while no discovery service is connected. */
function unseen(circumstances: WaitContext): Wait[] {
  if (circumstances.discoveryMissing === undefined) return [];
  return [sightingWait(circumstances, 'When its time has come it is run all the same')];
}

function whyBackingOff({ past: { loop }, failuresInRow }: HostFacts, run: RunRecord | undefined): string {
  const { said, help } = lastWords(run);
  const then = 'When the time is over it is queued, where it was sighted of late; else released';
  if (loop !== undefined) {
    const often = `${count(loop.times, 'time', 'times')} within ${span(loop.withinMs)}`;
    const what = `It came back in provisioning mode ${often} after it was provisioned, or said that it would: it is looping`;
    const loopHelp =
      'See what its configuration makes of plugin.choria.server.provision, and look at the node’s log and disk';
    return say(what, said, then, todo(loopHelp));
  }
  const isRow = failuresInRow > 1 && run !== undefined && !deferredOnly(run);
  return say(isRow ? `${failuresInRow} runs in a row have failed` : '', said, then, todo(help));
}

function deferredOnly(run: RunRecord): boolean {
  return run.outcome === 'DEFERRED' && deferredByHelper(run);
}

export function releasedWaits(subject: HostFacts, circumstances: WaitContext): Wait[] {
  const run = lastEnded(subject);
  const { released } = subject.past;
  const isOfRun = released?.cause === 'HOLD_OVER' || released?.cause === 'RUN_FINISHED';
  const isLast = isOfRun || (isEarlier(released) && !wasSightedAfter(run, subject));
  if (released?.cause === 'CONFIGURED' || (isLast && run?.confirmation === 'CONFIRMED')) return [];
  const confirmation = confirmationWait(subject);
  if (isOfRun && run?.outcome === 'PROVISIONED' && confirmation.length > 0) return confirmation;
  const sighting = sightingWait(circumstances, whyReleased(subject, run, circumstances));
  return [...pauseWait(circumstances), sighting, ...breakerWait(circumstances), ...confirmation];
}

/** Whether a previous provisioner process exited while it had a record of the host. */
function isEarlier(released: ReleasedHost | undefined): boolean {
  return released !== undefined && released.cause === undefined;
}

function wasSightedAfter(run: RunRecord | undefined, { past, lastSightedAt = 0 }: HostFacts): boolean {
  return run !== past.runs[0] || lastSightedAt > (run?.confirmationAt ?? 0);
}

/** Explains why the host was released and how it will be admitted again. */
function whyReleased(subject: HostFacts, run: RunRecord | undefined, circumstances: WaitContext): string {
  const { queueLimit, intervalMs } = circumstances;
  const { said, help } = lastWords(run);
  const next = `Its next sighting admits it; live nodes are sighted once in ${span(intervalMs)}`;
  const heard = hearing(subject, circumstances);
  // A node that was shut down is not expected to report.
  const hearingHelp = run?.outcome === 'SHUT_DOWN' ? undefined : heard.help;
  const helps = todo([hearingHelp, help].filter((text) => text !== undefined).join('. '));
  if (isEarlier(subject.past.released)) return say(whileItWasKnown(subject), said, next, heard.said, helps);
  switch (subject.past.released?.cause) {
    case 'GONE': {
      const gone = 'The node said that it stops, or was not heard of for as long as its lease';
      return say(gone, said, next, heard.said, helps);
    }
    case 'NOT_SIGHTED':
      return say('It was to be tried again, and had not been sighted of late', said, next, heard.said, helps);
    case 'QUEUE_FULL': {
      const full = `It was to be queued again, and the queue is full (queue_limit ${queueLimit})`;
      const room = 'A later sighting admits it when there is room';
      return say(full, room, todo(roomForMore));
    }
    case 'OPERATOR':
      return say('An operator released it', said, next, heard.said, helps);
    default:
      return say(said, next, heard.said, helps);
  }
}

function whileItWasKnown({ past: { runs } }: HostFacts): string {
  const [newest] = runs;
  const during = newest?.earlier && newest.outcome === undefined ? ' during its last run' : '';
  return `It has not been sighted since the provisioner was restarted${during}`;
}

/** Describes the last sighting, with advice if the host is stale or the queue is full. */
function hearing(
  { lastSightedAt }: HostFacts,
  { now, intervalMs, discoveryMissing, queueIsFull, queueLimit }: WaitContext,
): { readonly said: string; readonly help: string | undefined } {
  if (lastSightedAt === undefined) return { said: '', help: undefined };
  const ago = now - lastSightedAt;
  const sighted = `It was last sighted ${span(ago)} ago`;
  if (queueIsFull) {
    // Dropped sightings are not recorded per host, so this host may or may not be affected.
    const full = `The queue is full (queue_limit ${queueLimit}), and what is sighted besides is dropped until there is room`;
    return { said: say(sighted, full), help: roomForMore };
  }
  const isLong = ago > staleAfterIntervals * intervalMs && discoveryMissing === undefined;
  return { said: sighted, help: isLong ? seeThatItReports : undefined };
}

const roomForMore = 'Raise queue_limit or workers where that is too late';

function lastEnded({ past }: HostFacts): RunRecord | undefined {
  // A run that was interrupted by a crash has no outcome, but its node can still report a rollback.
  return past.runs.find(
    ({ outcome, confirmation }) => outcome !== undefined || confirmation === 'ACTIVATION_FAILED',
  );
}

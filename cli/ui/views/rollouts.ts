// Formats rollouts and their results.

import {
  type Rollout,
  type RolloutNode,
  RolloutResult,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import { failedProfile, failedProfileAdvice } from '../../presentation/describe/attention.js';
import {
  describeWaiting,
  operationOf,
  resultOf,
  stateOf,
  totalsOf,
} from '../../presentation/describe/rollouts.js';
import { joinLines } from '../../presentation/text/multiline.js';
import { sentence } from '../../presentation/text/sentence.js';
import { formatClock, formatTime } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { RolloutDetails, RolloutResultRow, RolloutRow, Tone } from '../protocol.js';
import { ago, capitalise, factsOf } from './tones.js';

/** The results of a rollout that its page shows. */
export interface ShownResults {
  readonly failures: readonly RolloutNode[];
  readonly absent: readonly RolloutNode[];
  /** Oldest first. */
  readonly latest: readonly RolloutNode[];
}

const shownAbsent = 50;

/** An operator caused these stops. */
const deliberateStops = ['OPERATOR', 'PROFILES_CHANGED', 'PAUSED', 'CANCELLED', 'RESTORED'];

const resultTones: Readonly<Partial<Record<RolloutResult, Tone>>> = {
  [RolloutResult.SUCCEEDED]: 'good',
  [RolloutResult.FAILED]: 'bad',
  [RolloutResult.UNFINISHED]: 'warning',
};

export function rolloutTitle(rollout: Rollout): string {
  return `${capitalise(operationOf(rollout))} of ${counted(rollout.nodes, 'node')}`;
}

/** Returns a sentence, or an empty string. The provisioner's own messages name CLI flags and commands. */
export function stopCause({ stopReason, stopMessage, maxFailures }: Rollout): string {
  if (stopReason === 'MAX_FAILURES') return `It reached its limit of ${counted(maxFailures, 'failure')}.`;
  if (stopReason === 'PROFILES_CHANGED')
    return 'An edit has changed what the remaining nodes would receive, or cluster members have different profiles.';
  if (stopReason === 'SITE_UNAVAILABLE')
    return sentence(`The site could not prepare an update: ${joinLines(stopMessage)}`);
  return stopMessage && sentence(capitalise(joinLines(stopMessage)));
}

export function rolloutRow(rollout: Rollout, view: View): RolloutRow {
  const { id, nodes, succeeded, skipped, failed, unfinished, untouched } = rollout;
  const finished = succeeded + skipped + failed + unfinished;
  const parts = [
    { tone: 'good', count: succeeded },
    { tone: 'neutral', count: skipped },
    { tone: 'bad', count: failed },
    { tone: 'warning', count: unfinished },
    { tone: 'active', count: nodes - finished - untouched },
    { tone: 'empty', count: untouched },
  ] as const;
  return {
    id,
    title: rolloutTitle(rollout),
    state: {
      text: capitalise(stateOf(rollout)) + stateSuffix(rollout),
      tone: toneOf(rollout),
    },
    started: ago(rollout.startedAt, view),
    by: printable(rollout.startedBy),
    totals: totalsOf(rollout),
    waiting: describeWaiting(rollout),
    parts: parts.filter(({ count }) => count > 0),
    percent: Math.floor((100 * finished) / Math.max(nodes, 1)),
  };
}

export function rolloutDetails(rollout: Rollout, shown: ShownResults, view: View): RolloutDetails {
  const { id, startedBy, resumedBy, batchSize, maxFailures, revision, absent = 0, catchUpUntil } = rollout;
  return {
    ...rolloutRow(rollout, view),
    stopped: stopCause(rollout),
    next: nextStep(rollout),
    warning: rollout.servesFailedProfile ? `${failedProfile.title} ${failedProfileAdvice(rollout)}` : '',
    absent: shown.absent.slice(0, shownAbsent).map(resultRow),
    moreAbsent: Math.max(absent - shownAbsent, 0),
    absentNote: catchUpUntil
      ? `A node that returns by ${formatClock(catchUpUntil, view)} receives this update, if its content is still what was planned.`
      : 'These nodes were left unchanged, and nothing is scheduled for their return.',
    facts: factsOf([
      ['started', formatTime(rollout.startedAt, view)],
      ['started by', printable(startedBy)],
      ['resumed by', printable(resumedBy)],
      ['ended', formatTime(rollout.endedAt, view)],
      ['nodes at once', String(batchSize)],
      ['stops after', counted(maxFailures, 'failure')],
      ['revision', printable(revision)],
      ['ID', id],
    ]),
    failures: shown.failures.map(resultRow),
    moreFailures: Math.max(rollout.failed + rollout.unfinished - absent - shown.failures.length, 0),
    latest: shown.latest.map(resultRow).reverse(),
  };
}

/** A stop that an operator caused is only a warning. */
export function stopTone({ stopReason }: Rollout): Tone {
  return deliberateStops.includes(stopReason) ? 'warning' : 'bad';
}

function stateSuffix({ state, failed, unfinished, absent = 0 }: Rollout): string {
  if (state !== RolloutState.FINISHED || failed + unfinished === 0) return '';
  if (failed > 0) return ' with failures';
  return unfinished > absent ? ' with unfinished nodes' : ' with absent nodes';
}

function toneOf(rollout: Rollout): Tone {
  const { state } = rollout;
  if (state === RolloutState.FINISHED) return stateSuffix(rollout) ? 'warning' : 'good';
  return state === RolloutState.STOPPED ? stopTone(rollout) : 'active';
}

function nextStep(rollout: Rollout): RolloutDetails['next'] {
  const { state, stopReason, untouched, absent, catchUpUntil, canResume } = rollout;
  if (state === RolloutState.RUNNING) return 'stop';
  if (state !== RolloutState.STOPPED) return catchUpUntil ? 'cancel' : 'none';
  if (stopReason === 'PROFILES_CHANGED') return 'plan';
  if (untouched === 0 && !absent) return 'none';
  return canResume === false ? 'plan' : 'resume';
}

function resultRow(node: RolloutNode): RolloutResultRow {
  const { identity, result, reason, message } = node;
  return {
    identity: printable(identity),
    result: { text: capitalise(resultOf(node)), tone: resultTones[result] ?? 'neutral' },
    detail: capitalise(joinLines(message)) || printable(reason),
  };
}

// Formats rollouts and their results.

import {
  type Rollout,
  type RolloutNode,
  RolloutResult,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import { failedProfile, failedProfileAdvice } from '../../presentation/describe/attention.js';
import {
  describeWaiting,
  isDeliberateStop,
  resultOf,
  rolloutTitle,
  stateOf,
  stopCause,
  totalsOf,
} from '../../presentation/describe/rollouts.js';
import { joinLines, printableLines } from '../../presentation/text/multiline.js';
import { capitalise } from '../../presentation/text/sentence.js';
import { formatClock, formatTime } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { RolloutDetails, RolloutResultRow, RolloutRow, Tone } from '../protocol.js';
import { ago, factsOf } from './tones.js';

/** The results of a rollout that its page shows. */
export interface ShownResults {
  readonly failures: readonly RolloutNode[];
  readonly absent: readonly RolloutNode[];
  /** Oldest first. */
  readonly latest: readonly RolloutNode[];
}

const shownAbsent = 50;

const resultTones: Readonly<Partial<Record<RolloutResult, Tone>>> = {
  [RolloutResult.SUCCEEDED]: 'good',
  [RolloutResult.FAILED]: 'bad',
  [RolloutResult.UNFINISHED]: 'warning',
};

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

export function rolloutDetails(
  rollout: Rollout,
  shown: ShownResults,
  view: View,
): Omit<RolloutDetails, 'change'> {
  const { id, startedBy, resumedBy, batchSize, maxFailures, revision, absent = 0, catchUpUntil } = rollout;
  const row = rolloutRow(rollout, view);
  return {
    ...row,
    headline: headlineOf(rollout, row),
    notice: noticeOf(rollout),
    next: nextStep(rollout),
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
      ['revision', printable(shortRevision(revision))],
      ['ID', id],
    ]),
    failures: shown.failures.map(resultRow),
    moreFailures: Math.max(rollout.failed + rollout.unfinished - absent - shown.failures.length, 0),
    latest: shown.latest.map(resultRow).reverse(),
  };
}

function noticeOf(rollout: Rollout): string {
  const { endedAt, stopReason, servesFailedProfile } = rollout;
  const stopped = `The rollout ${endedAt === undefined ? 'is stopping' : 'stopped'}. ${stopCause(rollout)}`;
  const served = `${failedProfile.title} ${failedProfileAdvice(rollout)}`;
  return [stopReason && stopped, servesFailedProfile && served].filter(Boolean).join(' ');
}

/** A percentage counts failed nodes too, so it would make a failed rollout look complete. */
function headlineOf({ failed, state }: Rollout, { percent }: RolloutRow): string {
  if (failed > 0) return 'Failed';
  return state === RolloutState.STOPPED ? 'Stopped' : `${percent}%`;
}

function stateSuffix({ state, failed, unfinished, absent = 0 }: Rollout): string {
  if (state !== RolloutState.FINISHED || failed + unfinished === 0) return '';
  if (failed > 0) return ' with failures';
  return unfinished > absent ? ' with unfinished nodes' : ' with absent nodes';
}

function toneOf(rollout: Rollout): Tone {
  const { state } = rollout;
  if (state === RolloutState.FINISHED) return stateSuffix(rollout) ? 'warning' : 'good';
  if (state !== RolloutState.STOPPED) return 'active';
  return isDeliberateStop(rollout) ? 'warning' : 'bad';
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
  const { identity, result, reason, message, output = '' } = node;
  return {
    identity: printable(identity),
    result: { text: capitalise(resultOf(node)), tone: resultTones[result] ?? 'neutral' },
    detail: joinLines(message) || printable(reason),
    output: printableLines(output),
  };
}

// Formats rollouts and their results.

import {
  type Rollout,
  type RolloutNode,
  RolloutResult,
  RolloutState,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import { sentence } from '../../hosts/why.js';
import { operationOf, stateOf, totalsOf } from '../../rollout/names.js';
import { enumName } from '../../text/enum-name.js';
import { joinLines } from '../../text/multiline.js';
import { formatTime } from '../../text/time.js';
import type { View } from '../../text/view.js';
import type { RolloutDetails, RolloutResultRow, RolloutRow, Tone } from '../protocol.js';
import { ago, capitalise, factsOf, labelOf } from './tones.js';

/** The results of a rollout that its page shows. */
export interface ShownResults {
  readonly failures: readonly RolloutNode[];
  /** Oldest first. */
  readonly latest: readonly RolloutNode[];
}

const resultTones: Readonly<Partial<Record<RolloutResult, Tone>>> = {
  [RolloutResult.SUCCEEDED]: 'good',
  [RolloutResult.FAILED]: 'bad',
  [RolloutResult.UNFINISHED]: 'warning',
};

export function rolloutTitle(rollout: Rollout): string {
  return `${capitalise(operationOf(rollout))} of ${counted(rollout.nodes, 'node')}`;
}

/** Returns a sentence, or an empty string. The provisioner's message for the limit of failures names a CLI flag. */
export function stopCause({ stopReason, stopMessage, maxFailures }: Rollout): string {
  if (stopReason === 'MAX_FAILURES') return `It reached its limit of ${counted(maxFailures, 'failure')}.`;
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
      text: capitalise(stateOf(rollout)) + (hasEndedBadly(rollout) ? ' with failures' : ''),
      tone: toneOf(rollout),
    },
    started: ago(rollout.startedAt, view),
    by: printable(rollout.startedBy),
    totals: totalsOf(rollout),
    parts: parts.filter(({ count }) => count > 0),
    percent: Math.floor((100 * finished) / Math.max(nodes, 1)),
  };
}

export function rolloutDetails(rollout: Rollout, shown: ShownResults, view: View): RolloutDetails {
  const { id, startedBy, resumedBy, batchSize, maxFailures, revision } = rollout;
  return {
    ...rolloutRow(rollout, view),
    stopped: stopCause(rollout),
    next: nextStep(rollout),
    facts: factsOf([
      ['started', formatTime(rollout.startedAt, view)],
      ['started by', printable(startedBy)],
      ['resumed by', printable(resumedBy)],
      ['ended', formatTime(rollout.endedAt, view)],
      ['batch size', String(batchSize)],
      ['stops after', counted(maxFailures, 'failure')],
      ['revision', printable(revision)],
      ['ID', id],
    ]),
    failures: shown.failures.map(resultRow),
    moreFailures: Math.max(rollout.failed + rollout.unfinished - shown.failures.length, 0),
    latest: shown.latest.map(resultRow).reverse(),
  };
}

/** A stop that an operator caused is only a warning. */
export function stopTone({ stopReason }: Rollout): Tone {
  return stopReason === 'OPERATOR' || stopReason === 'PROFILES_CHANGED' ? 'warning' : 'bad';
}

function hasEndedBadly({ state, failed, unfinished }: Rollout): boolean {
  return state === RolloutState.FINISHED && failed + unfinished > 0;
}

function toneOf(rollout: Rollout): Tone {
  const { state } = rollout;
  if (state === RolloutState.FINISHED) return hasEndedBadly(rollout) ? 'warning' : 'good';
  return state === RolloutState.STOPPED ? stopTone(rollout) : 'active';
}

function nextStep({ state, stopReason, untouched }: Rollout): RolloutDetails['next'] {
  if (state === RolloutState.RUNNING) return 'stop';
  if (state !== RolloutState.STOPPED) return 'none';
  if (stopReason === 'PROFILES_CHANGED') return 'plan';
  return untouched > 0 ? 'resume' : 'none';
}

function resultRow({ identity, result, reason, message }: RolloutNode): RolloutResultRow {
  return {
    identity: printable(identity),
    result: { text: labelOf(enumName(RolloutResult, result)), tone: resultTones[result] ?? 'neutral' },
    detail: capitalise(joinLines(message)) || printable(reason),
  };
}

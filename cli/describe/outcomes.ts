// Names, styles and describes run outcomes.

import type { CancelCause } from '../../services/provisioner/model/outcome.js';
import { Outcome } from '../../shared/gen/slipway/provisioner/v1/host.js';
import { printable } from '../../shared/telemetry/printable.js';
import { nameOf } from '../text/enum-name.js';
import { summariseLines } from '../text/multiline.js';
import type { Style, StyledText } from '../text/style.js';

/** Returns, for example, `FAILED UNREACHABLE`. Empty if the run has not ended. */
export function outcomeName({
  outcome,
  reason,
}: {
  readonly outcome: Outcome;
  readonly reason: string;
}): string {
  return [nameOf(Outcome, outcome), printable(reason)].filter((word) => word !== '').join(' ');
}

/** Returns the styled outcome, or `running` or `interrupted` if the run has none. */
export function styledRunStatus(run: {
  readonly outcome: Outcome;
  readonly reason: string;
  readonly earlier: boolean;
}): StyledText {
  if (run.outcome !== Outcome.UNSPECIFIED) return styledOutcome(run);
  return run.earlier ? { text: 'broken off', style: 'bad' } : { text: 'goes on', style: 'busy' };
}

/** Returns {@link outcomeName} with the outcome's style. */
export function styledOutcome(run: { readonly outcome: Outcome; readonly reason: string }): StyledText {
  return { text: outcomeName(run), style: styleOf(run.outcome) };
}

function styleOf(outcome: Outcome): Style | undefined {
  switch (outcome) {
    case Outcome.PROVISIONED:
      return 'good';
    case Outcome.FAILED:
    case Outcome.UPGRADE_FAILED:
      return 'bad';
    case Outcome.DEFERRED:
    case Outcome.SKIPPED_STALE:
      return 'busy';
    default:
      return undefined;
  }
}

const sentences: Readonly<Record<Outcome, string>> = {
  [Outcome.UNSPECIFIED]: 'goes on',
  [Outcome.PROVISIONED]: 'configured and restarted',
  [Outcome.UPGRADED]: 'took another release',
  [Outcome.SHUT_DOWN]: 'stopped, as the helper wished',
  [Outcome.DEFERRED]: 'to be asked again later',
  [Outcome.UPGRADE_FAILED]: 'could not be upgraded',
  [Outcome.FAILED]: 'failed',
  [Outcome.SKIPPED_STALE]: 'passed over: not sighted of late',
  [Outcome.SUPERSEDED]: 'another boot, or another provisioner, took its place',
  [Outcome.CANCELLED]: 'stopped before the node was configured',
  [Outcome.UNRECOGNIZED]: '',
};

/** The message of a cancelled run is one of these codes. */
const cancelCauses: Readonly<Record<CancelCause, string>> = {
  PAUSED: 'an operator paused',
  STOPPING: 'the provisioner stopped',
  RELEASED: 'an operator released the host',
  BREAKER: 'the helper fails for every node',
};

/** Returns a run's message on one line, with cancellation codes spelled out. */
export function describeRunMessage({
  outcome,
  message,
}: {
  readonly outcome: Outcome;
  readonly message: string;
}): string {
  const isCause = outcome === Outcome.CANCELLED && Object.hasOwn(cancelCauses, message);
  return isCause ? cancelCauses[message as CancelCause] : summariseLines(message);
}

/** Returns a short description, or an empty string for an unknown outcome. */
export function describeOutcome(outcome: Outcome): string {
  return sentences[outcome] ?? '';
}

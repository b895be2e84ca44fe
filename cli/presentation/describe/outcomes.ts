// Names, styles and describes run outcomes.

import type { CancelCause } from '../../../services/provisioner/offline/codes.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { enumName } from '../text/enum-name.ts';
import { summariseLines } from '../text/multiline.ts';
import type { Style, StyledText } from '../text/style.ts';
import { describeReason } from './reasons.ts';

/** Returns, for example, `FAILED UNREACHABLE`. Empty if the run has not ended. */
export function outcomeName({
  outcome,
  reason,
}: {
  readonly outcome: Outcome;
  readonly reason: string;
}): string {
  return [enumName(Outcome, outcome), printable(reason)].filter((word) => word !== '').join(' ');
}

/** Returns the styled outcome, or `running` or `interrupted` if the run has none. */
export function styledRunStatus(run: {
  readonly outcome: Outcome;
  readonly reason: string;
  readonly earlier: boolean;
}): StyledText {
  if (run.outcome !== Outcome.UNSPECIFIED) return styledOutcome(run);
  return run.earlier ? { text: 'interrupted', style: 'bad' } : { text: 'running', style: 'busy' };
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
    case Outcome.REFUSED:
    case Outcome.SKIPPED_STALE:
      return 'busy';
    default:
      return undefined;
  }
}

const descriptions: Readonly<Record<Outcome, string>> = {
  [Outcome.UNSPECIFIED]: 'running',
  [Outcome.PROVISIONED]: 'configured and restarted',
  [Outcome.UPGRADED]: 'upgraded',
  [Outcome.SHUT_DOWN]: 'shut down by the site',
  [Outcome.DEFERRED]: 'deferred',
  [Outcome.REFUSED]: 'refused',
  [Outcome.UPGRADE_FAILED]: 'upgrade failed',
  [Outcome.FAILED]: 'failed',
  [Outcome.SKIPPED_STALE]: 'skipped because the last sighting was stale',
  [Outcome.SUPERSEDED]: 'superseded by another boot or provisioner',
  [Outcome.CANCELLED]: 'cancelled before the node was configured',
  [Outcome.UNRECOGNIZED]: '',
};

/** The message of a cancelled run is one of these codes. */
const cancelCauses: Readonly<Record<CancelCause, string>> = {
  PAUSED: 'an operator paused provisioning',
  STOPPING: 'the provisioner stopped',
  RELEASED: 'an operator released the host',
  BREAKER: "the helper's circuit breaker opened",
  HANDOVER: 'the host moved to another member of the cluster',
  NO_LEASE: "the provisioner's cluster lease lapsed",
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

/** Describes a run beside its outcome and reason. The message of a failure is more exact than its reason's meaning. */
export function describeRunResult(run: {
  readonly outcome: Outcome;
  readonly reason: string;
  readonly message: string;
  readonly cause?: string | undefined;
}): string {
  const meaning = describeReason(run.reason, run.cause) || (descriptions[run.outcome] ?? '');
  const message = describeRunMessage(run);
  if (run.outcome === Outcome.FAILED && message !== '') return message;
  return [meaning, message].filter((part) => part !== '').join(': ');
}

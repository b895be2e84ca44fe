// Formats the recent runs for `slipway why`, newest first. Runs of a previous provisioner process are listed
// separately.

import { Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import {
  Confirmation,
  type GetHostResponse,
  type Run,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { describeRunResult, styledRunStatus } from '../describe/outcomes.js';
import { enumName } from '../text/enum-name.js';
import { colourise } from '../text/style.js';
import { formatClock, formatTime, formatWireDuration } from '../text/time.js';
import type { View } from '../text/view.js';
import { indented } from '../text/wrap.js';
import { describeRollback } from './activation-failure.js';

const maxRuns = 5;

/** The suffix of a message that the provisioner truncated. */
const ellipsis = '...';

/**
 * Returns the lines that list the runs.
 *
 * @param headlineRun the run whose result the headline already describes
 * @param maxLines the oldest runs are dropped until the list fits, but the newest run is always shown
 */
export function runHistoryLines(
  response: GetHostResponse,
  headlineRun: Run | undefined,
  maxLines: number,
  view: View,
): string[] {
  let limit = maxRuns;
  let lines = newestRuns(response, headlineRun, limit, view);
  while (lines.length > maxLines && limit > 1) {
    limit -= 1;
    lines = newestRuns(response, headlineRun, limit, view);
  }
  return lines;
}

function newestRuns(
  { host, runs, provisionerStartedAt }: GetHostResponse,
  headlineRun: Run | undefined,
  limit: number,
  view: View,
): string[] {
  const section = (title: string, list: readonly Run[]) => {
    const lines = list.flatMap((run, index) => runLines(run, list[index - 1], run === headlineRun, view));
    return lines.length === 0 ? [] : [title, ...lines];
  };
  const shown = runs.slice(0, limit);
  // A member that regains a node has runs of its own from before the takeover too.
  const split = shown.findIndex((run) => run.earlier);
  const [current, earlier] = split === -1 ? [shown, []] : [shown.slice(0, split), shown.slice(split)];
  const omitted = runs.length - shown.length;
  return [
    ...section('Runs, newest first:', current),
    ...section(earlierTitle(earlier, provisionerStartedAt, view), earlier),
    ...(omitted > 0 ? [`  … and ${omitted} more: slipway host ${printable(host?.identity ?? '')}`] : []),
  ];
}

function earlierTitle(earlier: readonly Run[], restartedAt: Date | undefined, view: View): string {
  if (restartedAt === undefined) return 'Runs before the provisioner restarted:';
  return wasTakenOver(earlier, restartedAt)
    ? 'Runs before this cluster member took over the node:'
    : `Runs before the provisioner restarted ${formatTime(restartedAt, view)}:`;
}

/** Returns true if another process started a run during the life of this one, which only a cluster member can. */
export function wasTakenOver(runs: readonly Run[], provisionerStartedAt: Date | undefined): boolean {
  if (provisionerStartedAt === undefined) return false;
  return runs.some(
    ({ earlier, startedAt }) => earlier && startedAt !== undefined && startedAt > provisionerStartedAt,
  );
}

/** @param newer the run listed above this one, whose text is not repeated */
function runLines(run: Run, newer: Run | undefined, isInHeadline: boolean, view: View): string[] {
  const started = run.startedAt === undefined ? 'unknown' : formatClock(run.startedAt, view);
  const result = describeResult(run);
  const isRepeat = newer?.lastStep === run.lastStep && isSameText(result, describeResult(newer));
  // The headline of a failed run does not mention that its node may still confirm.
  const isConfirmationInHeadline = isInHeadline && run.outcome === Outcome.PROVISIONED && !run.unsettled;
  const details = [
    isRepeat || isInHeadline ? '' : result,
    isConfirmationInHeadline || areBothPending(run, newer) ? '' : describeConfirmation(run, view),
  ];
  const status = colourise(styledRunStatus(run), view);
  return [
    `  ${started}  ${status}${durationSuffix(run)}${isRepeat ? ', as above' : stepSuffix(run)}`,
    ...details.filter((text) => text !== '').flatMap((text) => indented(text, 4, view.columns)),
  ];
}

/** Allows for the provisioner truncating the messages of older runs. */
function isSameText(older: string, newer: string): boolean {
  const isPrefix = older.endsWith(ellipsis) && newer.startsWith(older.slice(0, -ellipsis.length));
  return older !== '' && (older === newer || isPrefix);
}

/** Returns an empty string while the run is in progress. */
export function describeResult(run: Run): string {
  if (run.outcome !== Outcome.UNSPECIFIED) return describeRunResult(run);
  return run.earlier ? 'the provisioner exited during the run' : '';
}

/** A pending confirmation is shown only for the newer of two such runs. */
function areBothPending(run: Run, newer: Run | undefined): boolean {
  return run.confirmation === Confirmation.PENDING && newer?.confirmation === Confirmation.PENDING;
}

function durationSuffix(run: Run): string {
  if (run.duration === undefined) return '';
  return ` ${isRunning(run) ? 'for' : 'after'} ${formatWireDuration(run.duration)}`;
}

function stepSuffix(run: Run): string {
  const step = enumName(Step, run.lastStep);
  return step === '' ? '' : `, ${isRunning(run) ? 'at' : 'last step'} ${step}`;
}

function isRunning({ outcome, earlier }: Run): boolean {
  return outcome === Outcome.UNSPECIFIED && !earlier;
}

/** Returns an empty string if the run needs no confirmation. */
export function describeConfirmation(run: Run, view: View): string {
  const { confirmation, confirmationAt, unsettled, earlier, outcome } = run;
  const when = confirmationAt === undefined ? '' : ` ${formatTime(confirmationAt, view)}`;
  switch (confirmation) {
    case Confirmation.CONFIRMED:
      return `confirmed${when}`;
    case Confirmation.MISSED:
      return `confirmation timed out${when}`;
    case Confirmation.ACTIVATION_FAILED:
      return `activation failed ${describeRollback(run)}${when}`;
    case Confirmation.PENDING: {
      const lostReply = unsettled ? 'the reply to Restart was lost; ' : '';
      const deadline = confirmationAt === undefined ? '' : ` until ${formatClock(confirmationAt, view)}`;
      return `${lostReply}confirmation pending${deadline}`;
    }
    default:
      return earlier && outcome === Outcome.PROVISIONED ? 'no confirmation was recorded' : '';
  }
}

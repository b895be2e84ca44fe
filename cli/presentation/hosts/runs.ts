// Formats a host's recent runs, which are listed newest first.

import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  Confirmation,
  type GetHostResponse,
  type Run,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { describeRunResult, styledRunStatus } from '../describe/outcomes.ts';
import { stepName } from '../describe/states.ts';
import { printableLines } from '../text/multiline.ts';
import type { StyledText } from '../text/style.ts';
import { type Column, table } from '../text/table.ts';
import { formatClock, formatTime, formatWireDuration } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { indented } from '../text/wrap.ts';

const columns: readonly Column[] = [
  { title: 'STARTED', noTruncate: true },
  { title: 'TOOK', alignRight: true },
  { title: 'OUTCOME', noTruncate: true },
  { title: 'LAST STEP' },
  { title: 'RUN', optional: true },
];

/** Returns a table, with each run's notes below its row, so that a narrow terminal does not cut them off. */
export function runTable(runs: readonly Run[], view: View): string[] {
  const rows = runs.map((run): StyledText[] => [
    run.startedAt === undefined ? '' : formatClock(run.startedAt, view),
    formatWireDuration(run.duration),
    styledRunStatus(run),
    stepName(run.lastStep),
    printable(run.runId),
  ]);
  const [header = '', ...lines] = table(columns, rows, view);
  const noteLines = (run: Run) => runNotes(run, view).flatMap((note) => indented(note, 2, view.columns));
  return [header, ...runs.flatMap((run, index) => [lines[index] ?? '', ...noteLines(run)])];
}

/** Returns the run's result and its confirmation, if it has them. */
export function runNotes(run: Run, view: View): string[] {
  return [describeResult(run), describeConfirmation(run, view)].filter(Boolean);
}

/** Returns the newest activation failure with all of the hook's output, unless a later run was confirmed. */
export function activationFailureLines(runs: readonly Run[], view: View): StyledText[] {
  const run = runs.find(
    ({ confirmation }) =>
      confirmation === Confirmation.ACTIVATION_FAILED || confirmation === Confirmation.CONFIRMED,
  );
  if (run?.confirmation !== Confirmation.ACTIVATION_FAILED) return [];
  const text = `${describeActivationFailure(run)} ${formatTime(run.confirmationAt, view)}`;
  return [{ text, style: 'bad' }, ...printableLines(run.activationMessage ?? '')];
}

/** Returns an empty string unless another provisioner process started one of the runs. */
export function describeEarlierRuns({ runs, provisionerStartedAt }: GetHostResponse, view: View): string {
  const startedAt = runs.find(({ earlier }) => earlier)?.startedAt;
  if (startedAt === undefined) return '';
  // Only another cluster member can start a run during the life of this process.
  const wasTakenOver = provisionerStartedAt !== undefined && startedAt > provisionerStartedAt;
  const change = wasTakenOver
    ? 'this cluster member took over the node'
    : `the provisioner restarted ${formatTime(provisionerStartedAt, view)}`;
  return `the runs up to ${formatClock(startedAt, view)} are from before ${change}`;
}

function describeResult(run: Run): string {
  if (run.outcome !== Outcome.UNSPECIFIED) return describeRunResult(run);
  return run.earlier ? 'the provisioner exited during the run' : '';
}

function describeActivationFailure({ activationReason }: Run): string {
  if (activationReason === 'ROLLBACK_FAILED') return 'failed and the rollback failed too (ROLLBACK_FAILED)';
  return 'failed and was rolled back';
}

function describeConfirmation(run: Run, view: View): string {
  const { confirmation, confirmationAt, unsettled, earlier, outcome } = run;
  const when = confirmationAt === undefined ? '' : ` ${formatTime(confirmationAt, view)}`;
  switch (confirmation) {
    case Confirmation.CONFIRMED:
      return `confirmed${when}`;
    case Confirmation.MISSED:
      return `confirmation timed out${when}`;
    case Confirmation.ACTIVATION_FAILED:
      return `activation ${describeActivationFailure(run)}${when}`;
    case Confirmation.PENDING: {
      const lostReply = unsettled ? 'the reply to Restart was lost; ' : '';
      const deadline = confirmationAt === undefined ? '' : ` until ${formatClock(confirmationAt, view)}`;
      return `${lostReply}confirmation pending${deadline}`;
    }
    default:
      return earlier && outcome === Outcome.PROVISIONED ? 'no confirmation was recorded' : '';
  }
}

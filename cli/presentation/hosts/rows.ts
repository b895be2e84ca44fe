// Formats the table of `slipway hosts`.

import { HostState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { Confirmation, type Host } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { displayAddress } from '../../../shared/model/route.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { describeRunMessage, styledOutcome } from '../describe/outcomes.ts';
import { stepName, styledState } from '../describe/states.ts';
import { type StyledText, withText } from '../text/style.ts';
import { type Column, table } from '../text/table.ts';
import { formatDistance } from '../text/time.ts';
import type { View } from '../text/view.ts';

const columns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'SINCE', alignRight: true },
  { title: 'LEFT', alignRight: true },
  { title: 'FAILED', alignRight: true },
  { title: 'LAST RUN' },
  { title: 'ADDRESS', optional: true },
  { title: 'MESSAGE', optional: true },
];

/** @param rows results of {@link hostRow} */
export function hostLines(rows: readonly (readonly StyledText[])[], view: View): string[] {
  return table(columns, rows, view);
}

/** Converts a host to table cells, which take less memory than the message while all pages are collected. */
export function hostRow(host: Host, view: View): StyledText[] {
  return [
    printable(host.identity),
    styledState(host.state, positionOrStep(host)),
    formatDistance(host.stateSince, view),
    formatDistance(host.stateUntil, view),
    host.failuresInARow === 0 ? '' : String(host.failuresInARow),
    styledLastResult(host),
    printable(displayAddress(host.address)),
    {
      text: describeRunMessage({ outcome: host.lastOutcome, message: host.lastMessage }),
      style: 'quiet',
    },
  ];
}

/** Shows the failure reason instead of the outcome if there is one, as it is more specific. */
function styledLastResult({ lastOutcome, lastReason, lastConfirmation }: Host): StyledText {
  if (lastConfirmation === Confirmation.ACTIVATION_FAILED) return { text: 'ACTIVATION_FAILED', style: 'bad' };
  const styled = styledOutcome({ outcome: lastOutcome, reason: lastReason });
  return lastReason === '' ? styled : withText(styled, printable(lastReason));
}

/** Returns the queue position of a queued host, the step of a running host, or an empty string. */
export function positionOrStep({ state, queuePlace, step }: Host): string {
  switch (state) {
    case HostState.QUEUED:
      return queuePlace > 0 ? `#${queuePlace}` : '';
    case HostState.RUNNING:
      return stepName(step);
    default:
      return '';
  }
}

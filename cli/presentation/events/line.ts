// Formats an event as a line (time, type, identity, details), and a gap as a notice.

import {
  type Event,
  EventType,
  type Gap,
  GapReason,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { isWithdrawn } from '../../../shared/model/causes.ts';
import { ruleOfEvent } from '../../../shared/model/event-types.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { enumName } from '../text/enum-name.ts';
import { colourise, type Style } from '../text/style.ts';
import { formatClock } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { indented, truncate } from '../text/wrap.ts';
import { describeEvent } from './details.ts';

/** Column widths are fixed, because lines are printed as they arrive. */
const typeWidth = 'CONFIRMATION_MISSED'.length;
const identityWidth = 24;
const detailsMargin = '12:00:00.000  '.length;

/** On a terminal, long details are truncated. Those of the audit trail name who acted, so they follow in full instead. */
export function eventLine(event: Event, view: View): string {
  const time = event.time === undefined ? '' : formatClock(event.time, view, true);
  const type = enumName(EventType, event.type).padEnd(typeWidth);
  const identity = printable(event.identity).padEnd(identityWidth);
  const before = `${time}  ${type}  ${identity}  `;
  const details = describeEvent(event, view);
  const start = `${time}  ${colourise({ text: type, style: eventStyle(event) }, view)}  ${identity}  `;
  const room = (view.columns ?? Number.POSITIVE_INFINITY) - before.length;
  if (details.length > room && ruleOfEvent(enumName(EventType, event.type))?.audit)
    return [start.trimEnd(), ...indented(details, detailsMargin, view.columns)].join('\n');
  return (start + truncate(details, Math.max(room, 20))).trimEnd();
}

export function gapLine(gap: Gap, view: View): string {
  return colourise({ text: `-- ${describeGap(gap)} --`, style: 'bad' }, view);
}

/** Says which events are missing, and why. */
export function describeGap({ first, last, reason, logId }: Gap): string {
  const which =
    last === 0n
      ? `the events of log ${printable(logId)} from ${first} on are missing`
      : first === last
        ? `event ${first} is missing`
        : `events ${first} to ${last} are missing`;
  const why = gapReasons[reason] ?? enumName(GapReason, reason);
  return `${which}: ${why}`;
}

const gapReasons: Readonly<Record<GapReason, string>> = {
  [GapReason.UNSPECIFIED]: 'no reason was given',
  [GapReason.RETENTION]: 'removed by the retention limits',
  [GapReason.WRITE_FAILED]: 'the events were not stored or are damaged, or a provisioner went down',
  [GapReason.LOG_REPLACED]: 'the event log was replaced',
  [GapReason.UNRECOGNIZED]: 'the reason is unknown to this version',
};

/** Returns the style of the event's type. */
export function eventStyle({ type, details }: Event): Style | undefined {
  const usual = ruleOfEvent(enumName(EventType, type))?.tone;
  return details !== undefined && showsFailure(details) ? 'bad' : usual;
}

function showsFailure({ $case, value }: NonNullable<Event['details']>): boolean {
  if ($case === 'changeUndone') return value.automatic;
  if ($case === 'updateFinished') return value.reason !== '' && !isWithdrawn(value.reason);
  return (
    $case === 'runFinished' && (value.outcome === Outcome.FAILED || value.outcome === Outcome.UPGRADE_FAILED)
  );
}

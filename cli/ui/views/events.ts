// Formats events and gaps as rows, and separates routine events from outcomes and operators' actions.

import {
  BindingChange,
  type Event,
  EventType,
  type Gap,
  OperatorAction,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { isOperatorAction } from '../../connection/audit.ts';
import { updateResult } from '../../presentation/describe/installation.ts';
import { describeEvent } from '../../presentation/events/details.ts';
import { describeGap, eventStyle } from '../../presentation/events/line.ts';
import { enumName, enumNames } from '../../presentation/text/enum-name.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import { formatClock, formatWireDuration } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { EventRow } from '../protocol.ts';
import { runResult } from './nodes.ts';
import { labelOf, toned } from './tones.ts';

/** The name and the label of each type. */
export const eventTypes: readonly (readonly [string, string])[] = enumNames(EventType)
  .toSorted()
  .map((name) => [name, labelOf(name)]);

const routineTypes: ReadonlySet<EventType> = new Set([
  EventType.HOST_QUEUED,
  EventType.HOST_RELEASED,
  EventType.RUN_STARTED,
  EventType.STEP_COMPLETED,
  EventType.STEP_FAILED,
]);

/** After these, the node is tried again. A node that waits for approval is deferred at every sighting. */
const routineOutcomes: ReadonlySet<Outcome> = new Set([
  Outcome.DEFERRED,
  Outcome.SKIPPED_STALE,
  Outcome.SUPERSEDED,
  Outcome.CANCELLED,
]);

export function eventRow(item: Event | Gap, view: View): EventRow {
  if (!('id' in item)) {
    const [type, details] = [{ text: 'Gap', tone: 'bad' } as const, capitalise(describeGap(item))];
    return { key: `${item.logId}:${item.first}`, time: '', type, identity: '', details };
  }
  const { tone } = toned({ text: '', style: eventStyle(item) });
  return {
    key: item.id,
    time: item.time === undefined ? '' : formatClock(item.time, view),
    type: { text: titleOf(item), tone: isOperatorAction(item) ? 'active' : tone },
    identity: printable(item.identity),
    details: capitalise(detailsOf(item, view)),
  };
}

/** Returns true for a step on the way to an outcome. */
export function isRoutine(event: Event): boolean {
  const { type, details } = event;
  if (details?.$case === 'runFinished') return routineOutcomes.has(details.value.outcome);
  if (details?.$case === 'updateStarted') return details.value.renewal;
  if (details?.$case === 'updateFinished') return details.value.state === UpdateState.SENT;
  if (details?.$case === 'bindingChanged') return details.value.change === BindingChange.ENROLLED;
  return routineTypes.has(type);
}

export function isFailedRun({ details }: Event): boolean {
  const outcome = details?.$case === 'runFinished' ? details.value.outcome : undefined;
  return outcome === Outcome.FAILED || outcome === Outcome.UPGRADE_FAILED;
}

/** Names the outcome or the action, if the type covers several. */
function titleOf({ type, details }: Event): string {
  const kind = details && 'renewal' in details.value && details.value.renewal ? 'Renewal' : 'Update';
  switch (details?.$case) {
    case 'runFinished':
      return labelOf(enumName(Outcome, details.value.outcome));
    case 'nodeConfirmed':
      return 'Confirmed';
    case 'operatorCommand':
      return `${labelOf(enumName(OperatorAction, details.value.action))} requested`;
    case 'bindingChanged':
      return labelOf(enumName(BindingChange, details.value.change));
    case 'updateFinished':
      return `${kind} ${updateResult(details.value)}`;
    default:
      return labelOf(enumName(EventType, type)).replace(/^Update/, kind);
  }
}

function detailsOf(event: Event, view: View): string {
  const { details } = event;
  if (details?.$case === 'runFinished') {
    const run = details.value;
    const took = run.outcome === Outcome.PROVISIONED ? ` in ${formatWireDuration(run.duration)}` : '';
    return `${runResult(run)}${took}${run.reason && ` (${printable(run.reason)})`}`;
  }
  if (details?.$case === 'updateConfirmed') {
    const { renewal, profile, revision } = details.value;
    if (renewal) return 'the node has new credentials';
    return printable(
      profile ? `profile ${profile}, revision ${shortRevision(revision)}` : "the helper's configuration",
    );
  }
  return describeEvent(event, view);
}

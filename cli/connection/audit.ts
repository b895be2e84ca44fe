// Selects the events that record what operators did.

import { type Event, EventType } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { eventTypesFor } from '../../shared/model/event-types.ts';

export const auditEventTypes: readonly EventType[] = eventTypesFor('audit').map((name) => EventType[name]);

/** Renewals and nodes' own enrolments share their types with operators' actions, but name no operator. */
export function isOperatorAction({ details }: Event): boolean {
  return details !== undefined && 'by' in details.value && details.value.by !== '';
}

// Lists the names of the event types and outcomes in the contract.

import { EventType } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';

export const eventTypeNames: readonly string[] = namesOf(EventType);
export const outcomeNames: readonly string[] = namesOf(Outcome);

function namesOf(numbers: Readonly<Record<string, number>>): string[] {
  return Object.entries(numbers).flatMap(([name, number]) => (number > 0 ? name : []));
}

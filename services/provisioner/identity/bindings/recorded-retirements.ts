// Finds the retirements that the node records and the event log show, because a restored keyed store may lack them.

import type { Identity } from '../../../../shared/model/identity.ts';
import type { Retirement } from '../../model/binding.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { RecordedEventSource } from '../../state/records/node-records.ts';

/** The search delays every start, and few retired names lack a record. */
const maxSearchedEvents = 50_000;

/** @param events searched for the names that have no record. Omit it if the stores can only be restored together. */
export async function recordedRetirements(
  records: readonly NodeRecord[],
  events: Pick<RecordedEventSource, 'after' | 'position'> | undefined,
): Promise<Map<Identity, Retirement>> {
  const found = new Map<Identity, Retirement>();
  for (const { identity, retiredAt: at, retiredBy: by = 'an operator' } of records)
    if (at !== undefined) found.set(identity, { at, by });
  if (events === undefined) return found;
  const start = Math.max(0, events.position().sequence - maxSearchedEvents);
  const recorded = new Set<string>(records.map(({ identity }) => identity));
  try {
    for await (const batch of events.after(start, (identity) => !recorded.has(identity))) {
      for (const { event, at } of batch) {
        if (event.type !== 'BINDING_CHANGED') continue;
        if (event.change === 'RETIRED') found.set(event.identity, { at, by: event.by });
        else found.delete(event.identity);
      }
    }
  } catch {
    // Provisioning does not depend on the log, which reports its own failures.
  }
  return found;
}

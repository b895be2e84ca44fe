// Replaces damaged events with gaps. Stored events are sent without being encoded again, so one that does not decode
// would make a subscriber lose the rest of its message.

import { BinaryReader } from '@bufbuild/protobuf/wire';
import { Event, EventType } from '../../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome } from '../../../../shared/gen/slipway/provisioner/v1/host.ts';
import { decodeToJson } from '../../../../shared/grpc/json.ts';
import { count } from '../../../../shared/text.ts';
import type { LogEvent, LogItem } from '../../model/log-reader.ts';
import type { DamageList } from './damage.ts';
import { matchesChecksum } from './event-checksum.ts';
import { damageGap } from './record.ts';

/** Returns the item, or a gap in place of a damaged event. */
export type CheckItem = (item: LogItem) => LogItem;

const advice = 'Check the disk. The problem ends at the first restart after the events have expired.';

const typeNames = namesOf(EventType);
const outcomeNames = namesOf(Outcome);

/** Returns a check that reports each damaged event once. @param file names the events' storage in the report */
export function eventCheck(file: string, damage: Pick<DamageList, 'report'>): CheckItem {
  const found = new Set<number>();
  return (item) => {
    const checked = item.kind === 'EVENT' && !isIntact(item) ? damageGap(item.sequence) : item;
    if (checked.kind === 'GAP' && checked.isDamaged && !found.has(checked.first)) {
      found.add(checked.first);
      const events = `${count(found.size, 'damaged event')}, including number ${checked.first}`;
      damage.report({
        file,
        message: `${file} has ${events}; readers and backups receive a gap for each`,
        advice,
      });
    }
    return checked;
  };
}

/** Without a checksum, this misses damage after which the event still decodes. */
export function isIntact(event: LogEvent): boolean {
  return matchesChecksum(event) ?? decodes(event);
}

/** Returns true if the event decodes to its end, and agrees with the header that filters match on. */
function decodes({ sequence, bytes, header }: LogEvent): boolean {
  const reader = new BinaryReader(bytes);
  let event: Event;
  try {
    // Webhooks and the Node.js client use different decoders, and each accepts some damage that the other rejects.
    decodeToJson('slipway.provisioner.v1.Event', bytes);
    event = Event.decode(reader);
  } catch {
    return false;
  }
  const { details } = event;
  const type = typeNames.get(event.type);
  const outcome = details?.$case === 'runFinished' ? outcomeNames.get(details.value.outcome) : '';
  return (
    reader.pos === bytes.length &&
    Number(event.sequence) === sequence &&
    type === header.type &&
    event.identity === header.identity &&
    event.runId === header.runId &&
    outcome === header.outcome
  );
}

function namesOf(values: Readonly<Record<string, number>>): ReadonlyMap<number, string> {
  return new Map(Object.entries(values).map(([name, value]) => [value, name]));
}

// Formats events and gaps as rows of the events page.

import { type Event, EventType, type Gap } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { describeEvent } from '../../events/details.js';
import { describeGap, eventStyle } from '../../events/line.js';
import { enumName } from '../../text/enum-name.js';
import { formatClock } from '../../text/time.js';
import type { View } from '../../text/view.js';
import type { EventRow } from '../protocol.js';
import { toned } from './tones.js';

export function eventRow(item: Event | Gap, view: View): EventRow {
  if (!('id' in item)) {
    const type = { text: 'GAP', tone: 'bad' } as const;
    return { key: `${item.logId}:${item.first}`, time: '', type, identity: '', details: describeGap(item) };
  }
  return {
    key: item.id,
    time: item.time === undefined ? '' : formatClock(item.time, view, true),
    type: toned({ text: enumName(EventType, item.type), style: eventStyle(item) }),
    identity: printable(item.identity),
    details: describeEvent(item, view),
  };
}

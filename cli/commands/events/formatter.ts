// Formats events and gaps as text lines or JSON lines. In JSON, an event has its own fields plus `logId`, and a gap
// has the single field `gap`.

import { Event, Gap } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { printableJson } from '../../../shared/telemetry/printable.js';
import { eventLine, gapLine } from '../../presentation/events/line.js';
import type { View } from '../../presentation/text/view.js';

export interface EventFormatter {
  event(logId: string, event: Event, view: View): string;
  gap(gap: Gap, view: View): string;
}

export async function eventFormatter(json: boolean): Promise<EventFormatter> {
  if (!json) return { event: (_, event, view) => eventLine(event, view), gap: gapLine };
  const { toDocument } = await import('../../presentation/json/document.js');
  return {
    event: (logId, event) => {
      const document = toDocument('slipway.provisioner.v1.Event', Event, event);
      return printableJson(JSON.stringify({ logId, ...(document as object) }));
    },
    gap: (gap) => printableJson(JSON.stringify({ gap: toDocument('slipway.provisioner.v1.Gap', Gap, gap) })),
  };
}

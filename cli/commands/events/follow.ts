// Implements `slipway events --follow`: prints events until interrupted.

import type { Start } from '../../../client/watch.ts';
import {
  Event,
  type EventFilter,
  Gap,
  type ProvisioningEventServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { printableJson } from '../../../shared/telemetry/printable.ts';
import type { Connection } from '../../connection/connect.ts';
import { type EventPredicate, printWatch } from '../../connection/watch.ts';
import { formatPosition } from '../../options/log-position.ts';
import { eventLine, gapLine } from '../../presentation/events/line.ts';
import { type View, viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

export interface FollowOptions {
  readonly start: Start;
  readonly filter: EventFilter;
  readonly keep?: EventPredicate | undefined;
  readonly json: boolean;
}

/** @throws CommandError if the watch cannot start or fails with a non-retryable error */
export async function follow(
  connection: Connection<ProvisioningEventServiceService>,
  { start, filter, keep, json }: FollowOptions,
  terminal: Terminal,
): Promise<void> {
  const lines = await eventFormatter(json);
  const position = await printWatch(connection, { start, filter, keep }, terminal, (message) => {
    const view = viewOf(terminal);
    if (message.kind === 'gap') terminal.out(`${lines.gap(message.gap, view)}\n`);
    if (message.kind === 'events') {
      const { logId } = message.position;
      terminal.out(message.events.map((event) => `${lines.event(logId, event, view)}\n`).join(''));
    }
    return 'more';
  });
  if (position !== undefined) terminal.err(`to resume from here: --after ${formatPosition(position)}\n`);
}

export interface EventFormatter {
  event(logId: string, event: Event, view: View): string;
  gap(gap: Gap, view: View): string;
}

/** In JSON, an event has its own fields plus `logId`, and a gap has the single field `gap`. */
async function eventFormatter(json: boolean): Promise<EventFormatter> {
  if (!json) return { event: (_, event, view) => eventLine(event, view), gap: gapLine };
  const { toDocument } = await import('../../presentation/json/document.ts');
  return {
    event: (logId, event) => {
      const document = toDocument('slipway.provisioner.v1.Event', Event, event);
      return printableJson(JSON.stringify({ logId, ...(document as object) }));
    },
    gap: (gap) => printableJson(JSON.stringify({ gap: toDocument('slipway.provisioner.v1.Gap', Gap, gap) })),
  };
}

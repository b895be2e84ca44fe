// Prints listed events incrementally, as text lines or as one JSON document in which the gaps follow the events.

import {
  type Event,
  type Gap,
  ListEventsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { eventLine, gapLine } from '../../presentation/events/line.ts';
import { openList } from '../../presentation/json/list.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

/** Receives events and gaps in log order. */
export interface EventPrinter {
  events(events: readonly Event[]): void;
  gap(gap: Gap): void;
  /** Completes the output. */
  end(): void;
}

export function openEventPrinter(logId: string, json: boolean, terminal: Terminal): Promise<EventPrinter> {
  return json ? document(logId, terminal) : Promise.resolve(lines(terminal));
}

function lines(terminal: Terminal): EventPrinter {
  const view = viewOf(terminal);
  let isEmpty = true;
  const print = (text: string) => {
    isEmpty &&= text === '';
    terminal.out(text);
  };
  return {
    events: (events) => print(events.map((event) => `${eventLine(event, view)}\n`).join('')),
    gap: (gap) => print(`${gapLine(gap, view)}\n`),
    end: () => {
      if (isEmpty) terminal.err('no events\n');
    },
  };
}

async function document(logId: string, terminal: Terminal): Promise<EventPrinter> {
  const name = 'slipway.provisioner.v1.ListEventsResponse';
  const list = await openList(name, ListEventsResponse, 'events', terminal);
  const gaps: Gap[] = [];
  return {
    events: (events) => list.add({ logId, events: [...events], gaps: [], nextPageToken: '' }),
    gap: (gap) => void gaps.push(gap),
    end: () => list.end(ListEventsResponse.create({ logId, gaps })),
  };
}

// Turns the watch and the pages of the event log into single, readable events and gaps.

import * as wire from '../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome } from '../shared/gen/slipway/provisioner/v1/host.ts';
import type { EventFilter, EventsOptions, GapEvent, SlipwayEvent } from './api.ts';
import { isPosition, type Position, type PositionStore } from './position.ts';
import { readableMessage, wireFilter } from './readable.ts';
import { SettingsError } from './settings-error.ts';
import { positionAfter, type Start, type WatchMessage } from './watch.ts';

export function wireEventFilter(filter: EventFilter = {}): wire.EventFilter {
  return wireFilter(filter, wire.EventFilter.create(), { types: wire.EventType, outcomes: Outcome });
}

export function readableItem(logId: string, item: wire.Event | wire.Gap): SlipwayEvent | GapEvent {
  if (!('id' in item))
    return {
      type: 'GAP',
      ...readableMessage<Omit<GapEvent, 'type'>>('Gap', item),
      position: readablePosition(positionAfter(item)),
    };
  return {
    ...readableMessage<SlipwayEvent>('Event', item),
    position: { logId, sequence: Number(item.sequence) },
  };
}

/** Implements `Client.events` on top of a watch that starts at the given place. */
export async function* subscribe(
  watch: (start: Start) => AsyncIterable<WatchMessage>,
  options: EventsOptions,
  signal: AbortSignal,
): AsyncGenerator<SlipwayEvent | GapEvent> {
  const store = isStore(options.position) ? options.position : undefined;
  let saved = await store?.load();
  const save = async (position: Position) => {
    if (position.logId === saved?.logId && position.sequence === saved.sequence) return;
    await store?.save(position);
    saved = position;
  };
  const start =
    store === undefined
      ? (options.position ?? options.start ?? 'now')
      : (saved ?? options.start ?? 'earliest');
  for await (const message of watch(wireStart(start))) {
    const items = message.kind === 'events' ? message.events : message.kind === 'gap' ? [message.gap] : [];
    for (const item of items) {
      if (signal.aborted) return;
      const event = readableItem(message.position.logId, item);
      const position = { ...event.position };
      // The yield returns only when the consumer asks for more, which shows that it has handled the event.
      yield event;
      await save(position);
    }
    if (message.kind === 'bookmark') await save(readablePosition(message.position));
  }
}

function isStore(position: EventsOptions['position']): position is PositionStore {
  return typeof position === 'object' && position !== null && 'load' in position;
}

function wireStart(start: unknown): Start {
  if (start === 'earliest' || start === 'now') return { $case: start, value: {} };
  if (isPosition(start))
    return { $case: 'after', value: { logId: start.logId, sequence: BigInt(start.sequence) } };
  throw new SettingsError(
    "invalid position: expected 'earliest', 'now', { logId, sequence } or a store such as positionFile(PATH)",
  );
}

function readablePosition({ logId, sequence }: wire.LogPosition): Position {
  return { logId, sequence: Number(sequence) };
}

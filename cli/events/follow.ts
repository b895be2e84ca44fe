// Implements `slipway events --follow`: prints events until interrupted.

import type {
  EventFilter,
  ProvisioningEventServiceClient,
} from '../../shared/gen/slipway/provisioner/v1/events.js';
import type { Connection } from '../connection/connect.js';
import type { Terminal } from '../terminal.js';
import { type View, viewOf } from '../text/view.js';
import { type EventFormatter, eventFormatter } from './formatter.js';
import { formatPosition } from './position.js';
import { type Start, watchEvents } from './watch.js';

export interface FollowOptions {
  readonly start: Start;
  readonly filter: EventFilter;
  readonly json: boolean;
}

/** @throws CommandError if the watch cannot start or fails with a non-retryable error */
export async function follow(
  connection: Connection<ProvisioningEventServiceClient>,
  { start, filter, json }: FollowOptions,
  terminal: Terminal,
): Promise<void> {
  const stop = new AbortController();
  terminal.onStop(() => stop.abort());
  const view = (): View => viewOf(terminal);
  const lines: EventFormatter = await eventFormatter(json);
  const position = await watchEvents(connection, {
    start,
    filter,
    drained: terminal.drained,
    stop: stop.signal,
    watcher: {
      events: (logId, events) => {
        const now = view();
        terminal.out(events.map((event) => `${lines.event(logId, event, now)}\n`).join(''));
      },
      gap: (gap) => terminal.out(`${lines.gap(gap, view())}\n`),
      disconnected: (why) => terminal.err(`${why}; reconnecting\n`),
      reconnected: () => terminal.err('reconnected to the provisioner\n'),
      reached: () => false,
    },
  });
  if (position !== undefined) terminal.err(`to resume from here: --after ${formatPosition(position)}\n`);
}

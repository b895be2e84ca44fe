// Implements `slipway events --follow`: prints events until interrupted.

import type { Start } from '../../../client/watch.js';
import type {
  EventFilter,
  ProvisioningEventServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/events.js';
import type { Connection } from '../../connection/connect.js';
import { type EventPredicate, printWatch } from '../../connection/watch.js';
import { formatPosition } from '../../options/log-position.js';
import { viewOf } from '../../presentation/text/view.js';
import type { Terminal } from '../../terminal.js';
import { eventFormatter } from './formatter.js';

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

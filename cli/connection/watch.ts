// Adapts the client's watch to commands: their errors, outage notices, stop signal and output backpressure.

import { type WatchMessage, type WatchOptions, watchEvents } from '../../client/watch.ts';
import type { Event, LogPosition } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import type { Terminal } from '../terminal.ts';
import type { Connection } from './connect.ts';
import { toCommandError } from './failure.ts';

/** Selects events by their details, which the provisioner's filter cannot do. */
export type EventPredicate = (event: Event) => boolean;

type Selection = Pick<WatchOptions, 'start' | 'filter'> & { readonly keep?: EventPredicate | undefined };

/** @throws CommandError if the watch cannot start or fails with a non-retryable error */
export async function* watch(
  { transport, target }: Connection<unknown>,
  options: Omit<WatchOptions, 'timeoutMs' | 'failFast'>,
): AsyncGenerator<WatchMessage> {
  try {
    yield* watchEvents(transport, { ...options, timeoutMs: target.timeoutMs, failFast: true });
  } catch (error) {
    throw error instanceof RpcError ? toCommandError(error, target) : error;
  }
}

/**
 * Calls `print` with each message until it returns 'done' or the command is stopped.
 *
 * @returns the last position, or undefined if none was received
 */
export async function printWatch(
  connection: Connection<unknown>,
  { start, filter, keep }: Selection,
  terminal: Terminal,
  print: (message: WatchMessage) => 'done' | 'more',
): Promise<LogPosition | undefined> {
  const stop = new AbortController();
  let wake = () => {};
  terminal.onStop(() => {
    stop.abort();
    wake();
  });
  const warnOfRetry = (error: RpcError, address: string) => {
    const { message } = toCommandError(error, { ...connection.target, addresses: [address] });
    terminal.err(`${message}; reconnecting\n`);
  };
  const messages = watch(connection, {
    start,
    filter,
    signal: stop.signal,
    onDisconnect: warnOfRetry,
    onUnverified: warnOfRetry,
    onReconnect: () => terminal.err('reconnected to the provisioner\n'),
  });
  let position: LogPosition | undefined;
  for await (const message of messages) {
    position = message.position;
    const kept =
      keep && message.kind === 'events' ? { ...message, events: message.events.filter(keep) } : message;
    if (print(kept) === 'done' || stop.signal.aborted) break;
    const drained = terminal.drained();
    if (drained === undefined) continue;
    await new Promise<void>((resolve) => {
      wake = resolve;
      void drained.then(resolve);
    });
  }
  return position;
}

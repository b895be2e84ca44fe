// Watches a provisioner's events, reconnecting with backoff and resuming from the last position.

import { type ServiceError, status } from '@grpc/grpc-js';
import { backoffMs } from '../../shared/async/backoff.js';
import { maxTimerMs } from '../../shared/async/clock.js';
import type {
  Event,
  EventFilter,
  Gap,
  LogPosition,
  ProvisioningEventServiceClient,
  WatchEventsRequest,
  WatchEventsResponse,
} from '../../shared/gen/slipway/provisioner/v1/events.js';
import { fromServiceError, RpcError } from '../../shared/grpc/errors.js';
import type { Connection } from '../connection/connect.js';
import { toCommandError } from '../connection/failure.js';

export type Start = NonNullable<WatchEventsRequest['start']>;

/** Receives the watch's messages in order. */
export interface Watcher {
  events(logId: string, events: readonly Event[]): void;
  gap(gap: Gap): void;
  /** The connection was lost and will be retried. */
  disconnected(why: string): void;
  reconnected(): void;
  /** Called whenever the position advances. Returns true to end the watch. */
  reached(position: LogPosition): boolean;
}

export interface WatchOptions {
  readonly start: Start;
  readonly filter: EventFilter;
  readonly watcher: Watcher;
  /** Backpressure: the stream is paused until the returned promise resolves. Undefined means no wait. */
  readonly drained: () => Promise<void> | undefined;
  /** Ends the watch without an error. */
  readonly stop: AbortSignal;
}

const backoff = { initialMs: 250, maxMs: 5_000 };

/**
 * @returns the last position, or undefined if none was received
 * @throws CommandError if the watch cannot start or fails with a non-retryable error
 */
export async function watchEvents(
  connection: Connection<ProvisioningEventServiceClient>,
  options: WatchOptions,
): Promise<LogPosition | undefined> {
  const { watcher, stop } = options;
  const progress: Progress = { position: undefined, done: false };
  for (let failures = 0; ; ) {
    const onMessage = () => {
      if (failures > 0) watcher.reconnected();
      failures = 0;
    };
    const error = await watchOnce(connection, options, progress, onMessage);
    if (progress.done || stop.aborted) return progress.position;
    if (progress.position === undefined || !isRetryable(error))
      throw toCommandError(error, connection.target);
    if (failures === 0) watcher.disconnected(toCommandError(error, connection.target).message);
    failures++;
    await sleep(backoffMs(failures, backoff, Math.random), stop);
    if (stop.aborted) return progress.position;
  }
}

interface Progress {
  position: LogPosition | undefined;
  done: boolean;
}

/** Runs one stream from the current position, and resolves with the error that ended it. */
function watchOnce(
  { client, target }: Connection<ProvisioningEventServiceClient>,
  { start, filter, watcher, drained, stop }: WatchOptions,
  progress: Progress,
  onMessage: () => void,
): Promise<RpcError> {
  const from: Start = progress.position === undefined ? start : { $case: 'after', value: progress.position };
  return new Promise((resolve) => {
    const stream = client.watchEvents({ start: from, filter });
    // The server sends its first message immediately, so the timeout applies to that message.
    const timer = setTimeout(
      () => end(new RpcError(status.DEADLINE_EXCEEDED, 'no answer')),
      Math.min(target.timeoutMs, maxTimerMs),
    );
    const end = (error: RpcError) => {
      clearTimeout(timer);
      stop.removeEventListener('abort', onStop);
      resolve(error);
      stream.cancel();
    };
    const onStop = () => end(new RpcError(status.CANCELLED, 'stopped'));
    stop.addEventListener('abort', onStop, { once: true });
    stream.on('data', (response: WatchEventsResponse) => {
      if (progress.done || stop.aborted) return;
      clearTimeout(timer);
      onMessage();
      handleMessage(response, watcher, progress);
      if (progress.done) {
        end(new RpcError(status.CANCELLED, 'done'));
        return;
      }
      const wait = drained();
      if (wait === undefined) return;
      stream.pause();
      void wait.then(() => stream.resume());
    });
    stream.on('error', (error: ServiceError) => end(fromServiceError(error)));
    stream.on('end', () => end(new RpcError(status.UNAVAILABLE, 'the provisioner ended the watch')));
    if (stop.aborted) onStop();
  });
}

function handleMessage({ message }: WatchEventsResponse, watcher: Watcher, progress: Progress): void {
  switch (message?.$case) {
    case 'events': {
      const { logId, events } = message.value;
      watcher.events(logId, events);
      const last = events.at(-1);
      if (last !== undefined) advance({ logId, sequence: last.sequence }, watcher, progress);
      break;
    }
    case 'gap': {
      const { logId, last } = message.value;
      watcher.gap(message.value);
      // The end of a replaced log is unknown (0). The next message carries a position in the new log.
      if (last > 0n) advance({ logId, sequence: last }, watcher, progress);
      break;
    }
    case 'bookmark':
      if (message.value.position !== undefined) advance(message.value.position, watcher, progress);
  }
}

function advance(position: LogPosition, watcher: Watcher, progress: Progress): void {
  progress.position = position;
  if (watcher.reached(position)) progress.done = true;
}

function isRetryable({ code }: RpcError): boolean {
  switch (code) {
    case status.UNAVAILABLE:
    case status.DEADLINE_EXCEEDED:
    case status.RESOURCE_EXHAUSTED:
    case status.ABORTED:
    case status.INTERNAL:
    case status.UNKNOWN:
    case status.CANCELLED:
      return true;
    default:
      return false;
  }
}

/** Sleeps until the time is up or `stop` is aborted. Unlike the services' clock, this keeps the process alive. */
function sleep(ms: number, stop: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      stop.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    stop.addEventListener('abort', done, { once: true });
    if (stop.aborted) done();
  });
}

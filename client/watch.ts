// Watches a provisioner's events, reconnecting with backoff and resuming from the last position.
//
// An open stream keeps the certificates with which it started. When it ends, the next one uses the TLS files as they are
// then, and resumes without losing or repeating an event. If the provisioner cannot be verified, the watch retries until
// the files are repaired. It reports that cause to `onDisconnect`, or to `onUnverified` if the outage began otherwise.

import { setTimeout as sleep } from 'node:timers/promises';
import { type ServiceError, status } from '@grpc/grpc-js';
import { backoffMs } from '../shared/async/backoff.ts';
import { maxTimerMs } from '../shared/async/clock.ts';
import {
  type Event,
  type EventFilter,
  type Gap,
  type ListEventsResponse,
  type LogPosition,
  ProvisioningEventServiceService,
  type WatchEventsRequest,
  type WatchEventsResponse,
} from '../shared/gen/slipway/provisioner/v1/events.ts';
import { fromServiceError, RpcError } from '../shared/grpc/errors.ts';
import { isCertificateRejected, isServiceUnverified } from './certificate-failure.ts';
import type { Transport } from './transport.ts';

export type Start = NonNullable<WatchEventsRequest['start']>;

/** `position` is the place to resume from after the message has been handled. */
export type WatchMessage = { readonly position: LogPosition } & (
  | { readonly kind: 'events'; readonly events: readonly Event[] }
  | { readonly kind: 'gap'; readonly gap: Gap }
  | { readonly kind: 'bookmark' }
);

export interface WatchOptions {
  readonly start: Start;
  readonly filter: EventFilter;
  /** Limits the wait for the first message of each stream, which the server sends immediately. */
  readonly timeoutMs: number;
  /** Limits the wait for later messages. The default is three times the longest interval between bookmarks. */
  readonly idleTimeoutMs?: number;
  /** If no address has answered yet, fails after one attempt at each instead of retrying. */
  readonly failFast: boolean;
  /** Ends the watch without an error. */
  readonly signal?: AbortSignal | undefined;
  /** Called once per outage. */
  readonly onDisconnect?: ((error: RpcError, address: string) => void) | undefined;
  /** Called once if an outage that began for another reason continues because the provisioner cannot be verified. */
  readonly onUnverified?: ((error: RpcError, address: string) => void) | undefined;
  readonly onReconnect?: (() => void) | undefined;
}

const backoff = { initialMs: 250, maxMs: 5_000 };

const retryableCodes: ReadonlySet<status> = new Set([
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.RESOURCE_EXHAUSTED,
  status.ABORTED,
  status.INTERNAL,
  status.UNKNOWN,
  status.CANCELLED,
]);

/**
 * Yields each message once, in order, until the signal is aborted or the transport is closed. It reads only as fast
 * as the caller consumes.
 *
 * @throws RpcError if a retry cannot help
 */
export async function* watchEvents(
  transport: Transport,
  options: WatchOptions,
): AsyncGenerator<WatchMessage> {
  const signal = AbortSignal.any([transport.closed, ...(options.signal ? [options.signal] : [])]);
  let { start } = options;
  let mustFailFast = options.failFast;
  let failures = 0;
  const outage = new OutageReporter(options);
  while (!signal.aborted) {
    const { address, filesVersion } = transport;
    try {
      for await (const response of watchOnce(transport, address, { ...options, start }, signal)) {
        outage.end();
        failures = 0;
        mustFailFast = false;
        const message = messageOf(response);
        if (message === undefined) continue;
        start = { $case: 'after', value: message.position };
        yield message;
      }
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof RpcError)) throw error;
      if (isCertificateRejected(error)) await transport.reloadFiles(signal);
      if (signal.aborted) return;
      // The TLS files have changed since the stream started, so a retry with the new ones may succeed.
      if (transport.filesVersion !== filesVersion) continue;
      if (!retryableCodes.has(error.code)) throw error;
      transport.failOver(address, error);
      const rounds = ++failures / transport.addresses.length;
      if (mustFailFast && rounds >= 1) throw error;
      if (!mustFailFast) outage.report(error, address);
      // The delay grows only between rounds, so that a healthy address is found quickly.
      const attempt = Number.isInteger(rounds) ? rounds : 1;
      const delayMs = Math.max(backoffMs(attempt, backoff, Math.random), error.retryAfterMs ?? 0);
      await sleep(Math.min(delayMs, maxTimerMs), undefined, { signal }).catch(() => {});
    }
  }
}

/** Calls the watch's listeners at the start and the end of an outage, and if a certificate prolongs it. */
class OutageReporter {
  readonly #listeners: WatchOptions;
  #state: 'CONNECTED' | 'DISCONNECTED' | 'UNVERIFIED' = 'CONNECTED';

  constructor(listeners: WatchOptions) {
    this.#listeners = listeners;
  }

  report(error: RpcError, address: string): void {
    const before = this.#state;
    if (before === 'UNVERIFIED') return;
    this.#state = isServiceUnverified(error) ? 'UNVERIFIED' : 'DISCONNECTED';
    if (before === 'CONNECTED') this.#listeners.onDisconnect?.(error, address);
    else if (this.#state === 'UNVERIFIED') this.#listeners.onUnverified?.(error, address);
  }

  end(): void {
    if (this.#state !== 'CONNECTED') this.#listeners.onReconnect?.();
    this.#state = 'CONNECTED';
  }
}

/** Runs one stream, and throws the RpcError that ends it. */
async function* watchOnce(
  transport: Transport,
  address: string,
  { start, filter, timeoutMs, idleTimeoutMs = 30_000 }: WatchOptions,
  signal: AbortSignal,
): AsyncGenerator<WatchEventsResponse> {
  const { watchEvents: method } = ProvisioningEventServiceService;
  const stream = await transport.stream(address, method, { start, filter }, { timeoutMs, signal });
  // Cancelling emits an error, possibly after the loop has ended.
  stream.on('error', () => {});
  const cancel = () => stream.cancel();
  signal.addEventListener('abort', cancel);
  // Keepalive does not detect a dead provisioner behind a proxy that answers pings itself. The timer runs only while
  // waiting for the server, so a slow consumer does not trigger it.
  let isSilent = false;
  const expectWithin = (ms: number) =>
    setTimeout(
      () => {
        isSilent = true;
        cancel();
      },
      Math.min(ms, maxTimerMs),
    );
  let timer = expectWithin(timeoutMs);
  try {
    for await (const response of stream) {
      clearTimeout(timer);
      if (signal.aborted) break;
      yield response;
      timer = expectWithin(Math.max(idleTimeoutMs, timeoutMs));
    }
  } catch (error) {
    throw isSilent
      ? new RpcError(status.DEADLINE_EXCEEDED, 'no answer in time')
      : fromServiceError(error as ServiceError);
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', cancel);
    cancel();
  }
  throw new RpcError(status.UNAVAILABLE, 'the provisioner ended the watch');
}

/** Returns undefined for a message that this version does not know. */
function messageOf({ message }: WatchEventsResponse): WatchMessage | undefined {
  switch (message?.$case) {
    case 'events': {
      const { logId, events } = message.value;
      const last = events.at(-1);
      return last && { kind: 'events', events, position: { logId, sequence: last.sequence } };
    }
    case 'gap':
      return { kind: 'gap', gap: message.value, position: positionAfter(message.value) };
    case 'bookmark':
      return message.value.position && { kind: 'bookmark', position: message.value.position };
    case undefined:
      return undefined;
  }
}

/** The end of a replaced log is unknown (0), so the position stays until a message from the new log arrives. */
export function positionAfter({ logId, first, last }: Gap): LogPosition {
  return { logId, sequence: last > 0n ? last : first - 1n };
}

/** Merges a page's events and gaps, oldest first. Gaps in a previous log come first. */
export function inOrder({ events, gaps, logId }: ListEventsResponse): (Event | Gap)[] {
  const position = (item: Event | Gap): bigint => {
    if ('id' in item) return item.sequence;
    return item.logId === logId ? item.first : -1n;
  };
  return [...gaps, ...events].toSorted((one, other) => Number(position(one) - position(other)));
}

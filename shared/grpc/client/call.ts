// Promise-based unary calls with a mandatory deadline, cancellation by signal, and optional retries.

import { type CallOptions, type ClientUnaryCall, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { type BackoffOptions, backoffMs } from '../../async/backoff.ts';
import { type Clock, sleep } from '../../async/clock.ts';
import type { Random } from '../../async/random.ts';
import { messageOf } from '../../errors.ts';
import { fromServiceError, RpcError } from '../errors.ts';

/** A bound method of a generated client, such as `client.identify.bind(client)`. */
export type UnaryMethod<Req, Res> = (
  request: Req,
  metadata: Metadata,
  options: Partial<CallOptions>,
  callback: (error: ServiceError | null, response: Res) => void,
) => ClientUnaryCall;

export interface CallUnaryOptions {
  /** Milliseconds until the call fails with DEADLINE_EXCEEDED. */
  readonly timeoutMs: number;
  readonly metadata?: Metadata;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Makes a unary call without retries.
 *
 * @throws RpcError if the call fails; the signal's reason as soon as the signal is aborted
 */
export function callUnary<Req, Res>(
  invoke: UnaryMethod<Req, Res>,
  request: Req,
  options: CallUnaryOptions,
): Promise<Res> {
  const { signal } = options;
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason);
      return;
    }
    const onAbort = () => {
      reject(signal?.reason);
      call?.cancel();
    };
    const callback = (error: ServiceError | null, response: Res) => {
      signal?.removeEventListener('abort', onAbort);
      if (error === null) resolve(response);
      else reject(fromServiceError(error));
    };
    let call: ClientUnaryCall | undefined;
    try {
      const deadline = Date.now() + options.timeoutMs;
      call = withoutStacks(() => invoke(request, options.metadata ?? new Metadata(), { deadline }, callback));
      signal?.addEventListener('abort', onAbort, { once: true });
    } catch (error) {
      reject(notStarted(error));
    }
  });
}

/** grpc-js captures a stack trace for every call, which costs about 2.5% of a provisioner's CPU time. */
function withoutStacks<T>(start: () => T): T {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return start();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** grpc-js throws synchronously for a closed client or invalid arguments. Nothing was sent in either case. */
function notStarted(error: unknown): RpcError {
  const message = messageOf(error);
  return new RpcError(status.CANCELLED, `the call was not started: ${message}`, {
    neverConnected: true,
    cause: error,
  });
}

export interface RetryOptions {
  /** At least 1. Use Infinity to retry until the signal is aborted. */
  readonly maxAttempts: number;
  readonly backoff: BackoffOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal;
  /** Selects the errors to retry. Defaults to {@link isTransient}. */
  readonly retryable?: (error: RpcError) => boolean;
}

/**
 * Retries an idempotent operation with backoff. Waits at least as long as the peer's RetryInfo requests.
 *
 * @param attempt receives the 1-based attempt number
 * @throws the last RpcError; any other error immediately; the signal's reason once it is aborted
 */
export async function retrying<T>(
  attempt: (attempt: number) => Promise<T>,
  options: RetryOptions,
): Promise<T> {
  const { signal, retryable = isTransient } = options;
  for (let attemptNumber = 1; ; attemptNumber++) {
    signal.throwIfAborted();
    try {
      return await attempt(attemptNumber);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof RpcError) || attemptNumber >= options.maxAttempts || !retryable(error))
        throw error;
      const delayMs = backoffMs(attemptNumber, options.backoff, options.random);
      await sleep(options.clock, Math.max(delayMs, error.retryAfterMs ?? 0), signal);
    }
  }
}

/** Returns whether the peer was unavailable, timed out or requested a retry. */
function isTransient(error: RpcError): boolean {
  switch (error.code) {
    case status.UNAVAILABLE:
    case status.DEADLINE_EXCEEDED:
      return true;
    case status.RESOURCE_EXHAUSTED:
    case status.ABORTED:
      return error.retryAfterMs !== undefined;
    default:
      return false;
  }
}

// Polls for a condition, with a timeout.

import { setTimeout as wait } from 'node:timers/promises';

export interface UntilOptions {
  /** Describes the condition in the timeout error. */
  readonly what: string;
  readonly timeoutMs: number;
  /** Poll interval. Default: 50 ms. */
  readonly everyMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Calls `poll` until it returns something other than undefined or false, and returns that value.
 *
 * @throws Error on timeout, AbortError if the signal is aborted, or any error from `poll`
 */
export async function until<T>(
  poll: () => Promise<T | undefined | false> | T | undefined | false,
  options: UntilOptions,
): Promise<T> {
  const deadline = performance.now() + options.timeoutMs;
  for (;;) {
    const found = await poll();
    if (found !== undefined && found !== false) return found;
    if (performance.now() > deadline) {
      throw new Error(`timed out after ${options.timeoutMs} ms waiting for: ${options.what}`);
    }
    await wait(options.everyMs ?? 50, undefined, { signal: options.signal });
  }
}

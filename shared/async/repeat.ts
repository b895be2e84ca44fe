// Runs a periodic task until a signal is aborted.

import { type Clock, sleep } from './clock.ts';

export interface Schedule {
  /** The time from the end of one run to the start of the next. A function is called before each pause. */
  readonly everyMs: number | (() => number);
  /** If true, the first run also follows a pause. */
  readonly waitsFirst?: boolean;
}

/**
 * Runs `task` repeatedly, one run at a time. Resolves once the signal is aborted and the current run has ended.
 *
 * @throws the task's error, which ends the repetition
 */
export async function repeat(
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  { everyMs, waitsFirst = false }: Schedule,
  task: () => unknown,
): Promise<void> {
  const pause = () => sleep(clock, typeof everyMs === 'number' ? everyMs : everyMs(), signal).catch(() => {});
  if (waitsFirst) await pause();
  while (!signal.aborted) {
    await task();
    await pause();
  }
}

// Cancellable waits for use in a run's steps.

import type { RunContext } from './run-context.ts';

/** Waits for `ms`, or until the run's cancellation state changes. */
export async function wait(
  { clock, cancellation }: Pick<RunContext, 'clock' | 'cancellation'>,
  ms: number,
): Promise<void> {
  // An earlier cancellation would not trigger the listener.
  if (cancellation.end !== undefined) return;
  await new Promise<void>((resolve) => {
    const wake = () => {
      timer.cancel();
      off();
      resolve();
    };
    const timer = clock.setTimer(ms, wake);
    const off = cancellation.onChange(wake);
  });
}

/** Returns the result of `work`, or undefined if the run must end before `work` finishes. */
export async function unlessCancelled<T>(
  { cancellation }: Pick<RunContext, 'cancellation'>,
  work: Promise<T>,
): Promise<T | undefined> {
  const { promise: cancelled, resolve } = Promise.withResolvers<undefined>();
  const check = () => {
    if (cancellation.end !== undefined) resolve(undefined);
  };
  const off = cancellation.onChange(check);
  check();
  try {
    return await Promise.race([cancelled, work]);
  } finally {
    off();
  }
}

// Provides bounded waits, and an injectable clock with which tests simulate hours in milliseconds.

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Wall-clock time, Unix milliseconds. It may jump. */
  now(): number;
  /** Monotonic milliseconds from an arbitrary origin. Use it for durations and timeouts. */
  monotonic(): number;
  /** Calls back once after `ms` milliseconds. The timer does not keep the process alive. */
  setTimer(ms: number, callback: () => void): Timer;
}

/** A longer delay makes setTimeout fire at once. */
export const maxTimerMs = 2 ** 31 - 1;

/** The real clock. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  setTimer: (ms, callback) => {
    let handle: NodeJS.Timeout;
    // setTimeout overflows after 24.8 days, so a longer delay is split.
    const start = (leftMs: number) => {
      const next = leftMs > maxTimerMs ? () => start(leftMs - maxTimerMs) : callback;
      handle = setTimeout(next, Math.min(Math.max(leftMs, 0), maxTimerMs)).unref();
    };
    start(ms);
    return { cancel: () => clearTimeout(handle) };
  },
};

/**
 * Resolves after `ms` milliseconds.
 *
 * @throws the signal's reason as soon as it is aborted
 */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason);
      return;
    }
    const onAbort = () => {
      timer.cancel();
      reject(signal?.reason);
    };
    const timer = clock.setTimer(ms, () => {
      signal?.removeEventListener('abort', onAbort);
      resolve();
    });
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}

/** Resolves when `work` succeeds or fails, or after `ms` milliseconds if that is sooner. */
export function waitAtMost(clock: Clock, ms: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(ms, resolve);
    const finish = () => {
      timer.cancel();
      resolve();
    };
    work.then(finish, finish);
  });
}

/** Settles like `work`, or rejects when the signal is aborted. Aborting does not cancel the work. */
export function raceAbort<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

// Waits for the event loop to process pending I/O.

/**
 * Resolves after output and exits that were pending at the time of the call have been handled. The event loop polls for
 * I/O once between the two immediates.
 */
export function flushIo(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(() => setImmediate(resolve));
  });
}

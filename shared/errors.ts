// Reads the message and the system error code of a caught value, or ignores the error.

/** Also accepts an error of another realm. Under Jest, the errors of Node.js are not instances of the test's `Error`. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value);
}

function isAggregateError(error: Error): error is AggregateError {
  return 'errors' in error && Array.isArray(error.errors);
}

export function messageOf(error: unknown): string {
  if (!isError(error)) return String(error);
  // Node.js gives no message if the connections to all addresses of a host fail.
  if (isAggregateError(error) && error.message === '') return error.errors.map(messageOf).join('; ');
  return error.message;
}

/** Returns the code of a system error, such as `ENOENT`, or undefined for any other value. */
export function errorCode(error: unknown): string | undefined {
  return isError(error) && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

/** Returns the result of a synchronous function, or undefined if it throws. */
export function ignoreErrors<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

// Extracts the errno from an error. LMDB puts it in `code`. Node.js puts it, negated, in `errno`, and has no symbolic
// name for some values.

/** Returns undefined if the error is not a system error. */
export function errnoOf(error: unknown): number | undefined {
  if (!(error instanceof Error)) return undefined;
  if ('errno' in error && typeof error.errno === 'number') return Math.abs(error.errno);
  if ('code' in error && typeof error.code === 'number' && error.code > 0) return error.code;
  return undefined;
}

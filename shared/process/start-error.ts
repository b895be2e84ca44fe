// A startup failure that the operator can fix.

/** The message is shown to the operator without a stack trace. */
export class StartError extends Error {
  override readonly name = 'StartError';
  readonly reason = 'CANNOT_START';
}

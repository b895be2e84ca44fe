// The error for a failed call. Its declaration needs no gRPC or Node.js types.

export type StatusCode =
  | 'CANCELLED'
  | 'UNKNOWN'
  | 'INVALID_ARGUMENT'
  | 'DEADLINE_EXCEEDED'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'PERMISSION_DENIED'
  | 'RESOURCE_EXHAUSTED'
  | 'FAILED_PRECONDITION'
  | 'ABORTED'
  | 'OUT_OF_RANGE'
  | 'UNIMPLEMENTED'
  | 'INTERNAL'
  | 'UNAVAILABLE'
  | 'DATA_LOSS'
  | 'UNAUTHENTICATED';

/** The provisioner refused a call, or could not be reached. */
export class SlipwayError extends Error {
  override readonly name = 'SlipwayError';
  /** The gRPC status. */
  readonly code: StatusCode;
  /** The provisioner's stable reason code, such as `PAUSED`, or an empty string. */
  readonly reason: string;
  /** The delay that the provisioner requests before a retry, if any. */
  readonly retryAfterMs: number | undefined;

  constructor(
    code: StatusCode,
    message: string,
    options: { reason?: string; retryAfterMs?: number | undefined; cause?: unknown } = {},
  ) {
    super(message, options);
    this.code = code;
    this.reason = options.reason ?? '';
    this.retryAfterMs = options.retryAfterMs;
  }
}

// Defines RpcError, which handlers throw and callers catch, and converts it to and from a gRPC status.

import { Metadata, type ServiceError, type StatusObject, status } from '@grpc/grpc-js';
import { clip } from '../text.ts';
import { decodeDetails, encodeDetails } from './status-details.ts';

export type StatusName = keyof typeof status;

/** Status messages are truncated to this size in both directions. */
const maxMessageBytes = 1024;

const detailsKey = 'grpc-status-details-bin';

/** An invalid request field. */
export interface FieldViolation {
  /** Name of the field in the request, in proto spelling. */
  readonly field: string;
  readonly description: string;
}

export interface RpcErrorOptions {
  /** A stable reason code, sent in google.rpc.ErrorInfo with the domain `slipway`. */
  readonly reason?: string;
  /** Additional context. It is sent to the peer, so it must not contain secrets. */
  readonly metadata?: Readonly<Record<string, string>>;
  /** The delay before a retry may succeed, sent in google.rpc.RetryInfo. */
  readonly retryAfterMs?: number | undefined;
  /** Sent in google.rpc.BadRequest. */
  readonly violations?: readonly FieldViolation[];
  readonly neverConnected?: boolean;
  /** Never sent to the peer. */
  readonly cause?: unknown;
}

/** A failed call, with its status code and error details. */
export class RpcError extends Error {
  override readonly name = 'RpcError';
  readonly code: status;
  /** A stable reason code, or an empty string. */
  readonly reason: string;
  readonly metadata: Readonly<Record<string, string>>;
  /** Undefined if the peer sent no RetryInfo. */
  readonly retryAfterMs: number | undefined;
  readonly violations: readonly FieldViolation[];
  /** True if the request was definitely never sent, so the call had no effect. */
  readonly neverConnected: boolean;

  constructor(code: status, message: string, options: RpcErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.reason = options.reason ?? '';
    this.metadata = options.metadata ?? {};
    this.retryAfterMs = options.retryAfterMs;
    this.violations = options.violations ?? [];
    this.neverConnected = options.neverConnected ?? false;
  }
}

/** Builds the INVALID_ARGUMENT error for a request. By default, the message lists the violations. */
export function invalidRequest(
  violations: readonly FieldViolation[],
  message = violations.map(({ field, description }) => `${field}: ${description}`).join('; '),
): RpcError {
  return new RpcError(status.INVALID_ARGUMENT, message, { reason: 'ARGUMENT_INVALID', violations });
}

/** Builds the INVALID_ARGUMENT error for one field. */
export function invalidField(field: string, description: string): RpcError {
  return invalidRequest([{ field, description }]);
}

/** Returns the name of a status code, such as `UNAVAILABLE`, or `UNKNOWN` for an invalid code. */
export function statusName(code: number): StatusName {
  return isCode(code) ? (status[code] as StatusName) : 'UNKNOWN';
}

/**
 * Converts an error to the status sent to the peer, truncating long text. Anything other than an RpcError
 * becomes INTERNAL "internal error", so that unexpected errors leak no details.
 */
export function toStatus(error: unknown): StatusObject {
  if (!(error instanceof RpcError)) {
    return { code: status.INTERNAL, details: 'internal error', metadata: new Metadata() };
  }
  const code = isCode(error.code) && error.code !== status.OK ? error.code : status.INTERNAL;
  const message = clip(error.message, maxMessageBytes);
  const metadata = new Metadata();
  const details = encodeDetails({ ...error, code, message });
  if (details !== undefined) metadata.set(detailsKey, details);
  return { code, details: message, metadata };
}

/** Converts a failed call's status to an RpcError. Malformed details are ignored. */
export function fromStatus(
  failed: Pick<StatusObject, 'code' | 'details'> & { readonly metadata?: Metadata },
  overrides: Pick<RpcErrorOptions, 'neverConnected' | 'cause'> = {},
): RpcError {
  const [bytes] = failed.metadata?.get(detailsKey) ?? [];
  const details = Buffer.isBuffer(bytes) ? decodeDetails(bytes) : {};
  const code = isCode(failed.code) && failed.code !== status.OK ? failed.code : status.UNKNOWN;
  return new RpcError(code, clip(failed.details || statusName(code), maxMessageBytes), {
    ...details,
    ...overrides,
  });
}

/** Converts the error of a call on a grpc-js channel to an RpcError. */
export function fromServiceError(error: ServiceError): RpcError {
  const { code, metadata, details, message } = error;
  const overrides = { neverConnected: wasNeverSent(error), cause: error };
  return fromStatus({ code, metadata, details: details || message }, overrides);
}

function isCode(code: number): code is status {
  return Number.isInteger(code) && status[code] !== undefined;
}

const neverSentPatterns: Partial<Record<status, readonly RegExp[]>> = {
  [status.UNAVAILABLE]: [
    /^No connection established/,
    /^Name resolution failed for target /,
    /^Channel closed before call started/,
  ],
  [status.INTERNAL]: [/^Failed to start HTTP\/2 stream with error /],
  [status.DEADLINE_EXCEEDED]: [
    /^Deadline exceeded after .*,(?:Waiting for LB pick|waiting for (?:name resolution|metadata filters))$/,
  ],
};

/**
 * Detects an unsent request from the error text, the only indication that grpc-js gives. The text is trusted
 * only if grpc-js created the status and made no earlier attempt. A local status has no metadata, whereas a
 * peer's status has at least a content type.
 */
function wasNeverSent(error: ServiceError): boolean {
  if (Object.keys(error.metadata?.getMap() ?? {}).length > 0) return false;
  if (/previous attempts|remote_addr=/.test(error.details)) return false;
  return (neverSentPatterns[error.code] ?? []).some((pattern) => pattern.test(error.details));
}

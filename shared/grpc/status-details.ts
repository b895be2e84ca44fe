// Encodes and decodes grpc-status-details-bin (ErrorInfo, RetryInfo and BadRequest), with size limits in both
// directions.

import { ignoreErrors } from '../errors.ts';
import type { Any } from '../gen/google/protobuf/any.ts';
import { BadRequest, ErrorInfo, RetryInfo } from '../gen/google/rpc/error_details.ts';
import { Status } from '../gen/google/rpc/status.ts';
import { clip } from '../text.ts';
import { errorDomain } from './reasons.ts';
import { fromDuration, toDuration } from './time.ts';

/** The decoded details of a status. */
export interface Details {
  reason?: string;
  metadata?: Record<string, string>;
  retryAfterMs?: number;
  violations?: { field: string; description: string }[];
}

interface Source {
  readonly code: number;
  readonly message: string;
  readonly reason: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly retryAfterMs: number | undefined;
  readonly violations: readonly { readonly field: string; readonly description: string }[];
}

/** Details over about 70 kB break the connection. 4 KiB leaves room for other headers. */
const maxDetailsBytes = 4096;
/** The maximum number of list or map entries that are encoded or decoded. */
const maxEntries = 16;
/** Byte limits per string. Encoding tries each in turn until the details fit. Decoding uses the first. */
const textLimits = [1024, 256, 64, 16] as const;

const typePrefix = 'type.googleapis.com/';

/** Encodes details in at most 4 KiB, truncating strings if needed. Returns undefined if there are none. */
export function encodeDetails(source: Source): Buffer | undefined {
  if (source.reason === '' && source.retryAfterMs === undefined && source.violations.length === 0) {
    return undefined;
  }
  for (const limit of textLimits) {
    const bytes = encodeWithin(source, limit);
    if (bytes.length <= maxDetailsBytes) return Buffer.from(bytes);
  }
  return undefined;
}

function encodeWithin(source: Source, limit: number): Uint8Array {
  const details: Any[] = [];
  if (source.reason !== '') {
    const metadata: Record<string, string> = {};
    for (const [key, value] of Object.entries(source.metadata).slice(0, maxEntries)) {
      metadata[clip(key, limit)] = clip(value, limit);
    }
    const info = { reason: clip(source.reason, 63), domain: errorDomain, metadata };
    details.push(pack('google.rpc.ErrorInfo', ErrorInfo.encode(info).finish()));
  }
  if (source.retryAfterMs !== undefined) {
    const retryDelay = toDuration(Math.max(source.retryAfterMs, 0));
    details.push(pack('google.rpc.RetryInfo', RetryInfo.encode({ retryDelay }).finish()));
  }
  if (source.violations.length > 0) {
    const fieldViolations = source.violations.slice(0, maxEntries).map(({ field, description }) => ({
      field: clip(field, limit),
      description: clip(description, limit),
    }));
    details.push(pack('google.rpc.BadRequest', BadRequest.encode({ fieldViolations }).finish()));
  }
  return Status.encode({ code: source.code, message: clip(source.message, limit), details }).finish();
}

function pack(type: string, bytes: Uint8Array): Any {
  return { typeUrl: `${typePrefix}${type}`, value: Buffer.from(bytes) };
}

/** Decodes the known detail types. Skips malformed details and ErrorInfo from other domains. */
export function decodeDetails(bytes: Buffer): Details {
  const details: Details = {};
  // Malformed details must not hide the call's status.
  for (const any of ignoreErrors(() => Status.decode(bytes).details) ?? []) {
    ignoreErrors(() => readDetail(any, details));
  }
  return details;
}

function readDetail(any: Any, details: Details): void {
  switch (any.typeUrl.slice(any.typeUrl.lastIndexOf('/') + 1)) {
    case 'google.rpc.ErrorInfo': {
      const info = ErrorInfo.decode(any.value);
      if (info.domain !== errorDomain) return;
      details.reason = clip(info.reason, 63);
      details.metadata = Object.fromEntries(
        Object.entries(info.metadata)
          .slice(0, maxEntries)
          .map(([key, value]) => [clip(key, textLimits[0]), clip(value, textLimits[0])]),
      );
      return;
    }
    case 'google.rpc.RetryInfo':
      details.retryAfterMs = Math.max(fromDuration(RetryInfo.decode(any.value).retryDelay), 0);
      return;
    case 'google.rpc.BadRequest':
      details.violations = BadRequest.decode(any.value)
        .fieldViolations.slice(0, maxEntries)
        .map(({ field, description }) => ({
          field: clip(field, textLimits[0]),
          description: clip(description, textLimits[0]),
        }));
      return;
    default:
  }
}

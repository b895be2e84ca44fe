// Parses and formats event log positions (`LOG_ID:SEQUENCE`).

import { InvalidArgumentError } from 'commander';
import type { LogPosition } from '../../shared/gen/slipway/provisioner/v1/events.ts';

/** The sequence is an int64 in the API. */
const maxSequence = 2n ** 63n - 1n;

export function parsePosition(text: string): LogPosition {
  const [, logId = '', digits = ''] = /^([0-9a-fA-F-]{36}):(\d{1,19})$/.exec(text.trim()) ?? [];
  const sequence = BigInt(digits === '' ? -1 : digits);
  if (sequence >= 0n && sequence <= maxSequence) return { logId: logId.toLowerCase(), sequence };
  throw new InvalidArgumentError('Expected LOG_ID:SEQUENCE, as printed when --follow exits.');
}

export function formatPosition({ logId, sequence }: LogPosition): string {
  return `${logId}:${sequence}`;
}

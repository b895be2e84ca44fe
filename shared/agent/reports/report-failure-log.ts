// Logs a rate-limited warning when reports to discovery fail.

import { status } from '@grpc/grpc-js';
import type { Clock } from '../../async/clock.ts';
import { describeCallFailure } from '../../grpc/client/describe-failure.ts';
import { type RpcError, statusName } from '../../grpc/errors.ts';
import { ThrottledWarning } from '../../telemetry/throttled-warning.ts';

export class ReportFailureLog {
  readonly #warning: ThrottledWarning;

  constructor(clock: Clock, warn: (message: string) => void) {
    this.#warning = new ThrottledWarning(clock, warn);
  }

  record(error: RpcError): void {
    if (isExpected(error)) return;
    this.#warning.record((occurrences) => {
      const suffix = occurrences === 1 ? '' : ` (${occurrences} since the last warning)`;
      return `a report did not get through: ${statusName(error.code)}: ${describeCallFailure(error.message)}${suffix}`;
    });
  }
}

/** Rate limiting, late or duplicate reports, and cancellation at shutdown are part of normal operation. */
function isExpected({ code, reason }: RpcError): boolean {
  if (code === status.RESOURCE_EXHAUSTED || code === status.CANCELLED) return true;
  return reason === 'SEQUENCE_STALE' || reason === 'SEQUENCE_REUSED';
}

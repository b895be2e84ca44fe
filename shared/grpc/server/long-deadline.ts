// Works around a 32-bit overflow in grpc-js, which ends a call at once if its deadline is over 24.8 days away.

import type { IncomingHttpHeaders } from 'node:http2';

const unitMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000 };

/** Removes a grpc-timeout header that would overflow. The client still enforces its own deadline. */
export function dropLongDeadline(headers: IncomingHttpHeaders): void {
  const [, amount, unit = ''] = /(\d{1,8})\s*([HMS])/.exec(String(headers['grpc-timeout'])) ?? [];
  if (Number(amount) * (unitMs[unit] ?? 0) >= 2 ** 31) delete headers['grpc-timeout'];
}

// Recognises how a cluster member of 0.6.0 refuses a forwarded RPC that it lacks. Remove it in 0.8.0.

import type { RpcError } from '../../../../../shared/grpc/errors.ts';

/** @param error the failure of the Forward call itself, not of the forwarded handler */
export function rejectsPath(error: RpcError): boolean {
  return error.violations.some(({ field }) => field === 'path');
}

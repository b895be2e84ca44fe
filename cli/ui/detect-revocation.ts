// Detects that the dashboard's key is revoked. A revocation is permanent, so the dashboard ends instead of polling on.

import { RpcError } from '../../shared/grpc/errors.ts';
import { CommandError } from '../command-error.ts';
import type { ProvisionerApi } from './provisioner-api.ts';

type GetStatus = ProvisionerApi['getStatus'];

export interface RevocationDetector {
  readonly getStatus: GetStatus;
  /** Rejects with the first error of `getStatus` that reports a revocation, and never resolves. */
  readonly revoked: Promise<never>;
}

/** Wraps the call that the dashboard makes in every poll. */
export function detectRevocation(getStatus: GetStatus): RevocationDetector {
  let reject: (error: unknown) => void;
  const revoked = new Promise<never>((_, onRejected) => {
    reject = onRejected;
  });
  // If the first poll is refused, the dashboard does not start, and nothing awaits this promise.
  revoked.catch(() => {});
  return {
    revoked,
    getStatus: (...args) =>
      getStatus(...args).catch((error: unknown) => {
        const cause = error instanceof CommandError ? error.cause : undefined;
        if (cause instanceof RpcError && cause.reason === 'CERTIFICATE_REVOKED') reject(error);
        throw error;
      }),
  };
}

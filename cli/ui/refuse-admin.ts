// Keeps an admin's certificate out of a dashboard service, whose process is exposed to everyone who can reach its port.

import { CommandError, exitCodes } from '../command-error.ts';
import type { ProvisionerApi } from './provisioner-api.ts';

type GetStatus = ProvisionerApi['getStatus'];

export interface AdminRefusal {
  /** Rejects if the provisioner reports that the caller is an admin. */
  readonly getStatus: GetStatus;
  /** Rejects at the first such status, and never resolves. */
  readonly refused: Promise<never>;
}

const message =
  'the dashboard cannot run as a service with an admin\'s certificate, which gives root on managed nodes. Give it its own: run "slipway operator add dashboard --operator" (or --viewer), import that file, and pass --context dashboard';

/**
 * Checks every status, because only the provisioner knows its role patterns, it may be down when the dashboard starts, and
 * the certificate's file can be replaced.
 */
export function refuseAdmin(getStatus: GetStatus): AdminRefusal {
  let reject: (error: CommandError) => void;
  const refused = new Promise<never>((_, onRejected) => {
    reject = onRejected;
  });
  // If the first poll is refused, the dashboard does not start, and nothing awaits this promise.
  refused.catch(() => {});
  return {
    refused,
    getStatus: async (...args) => {
      const status = await getStatus(...args);
      if (!status.caller?.roles.includes('admin')) return status;
      const error = new CommandError(message, { exitCode: exitCodes.notAllowed });
      reject(error);
      throw error;
    },
  };
}

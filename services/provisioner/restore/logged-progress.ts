// Logs the progress of a restore that the provisioner loads at its start.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { Progress } from '../state/store/transfer.ts';

const intervalMs = 10_000;

/** Logs a line every ten seconds, and so nothing for a small store. */
export function loggedProgress(clock: Clock, log: Pick<Logger, 'info'>): Progress {
  let loggedAt = clock.monotonic();
  return {
    step: (step) => (bytes, total) => {
      if (clock.monotonic() - loggedAt < intervalMs) return;
      loggedAt = clock.monotonic();
      log.info(
        { event: 'store_restoring', step, bytes, total_bytes: total },
        'loading the store from a backup',
      );
    },
  };
}

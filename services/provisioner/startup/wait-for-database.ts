// Waits at start for a cluster's database that is unavailable, and serves the monitor endpoints in the meantime.

import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { Metrics } from '../../../shared/telemetry/metrics.ts';
import { type Monitor, startMonitor } from '../../../shared/telemetry/monitor.ts';
import type { ProvisionerConfig } from '../config.ts';
import { registerDatabaseMetrics } from '../monitoring/metrics/database.ts';
import { OutageTracker } from '../state/events/log/outage.ts';
import { DatabaseUnavailableError } from '../state/store/database-health.ts';
import { DatabaseError } from '../state/store/postgres/database.ts';

const retryMs = 1_000;

/**
 * Calls `open` until the database is available. There is no time limit, as for an outage after the start.
 *
 * @throws any error of `open` that is not transient; ListenError
 */
export async function waitForDatabase<T>(
  open: () => Promise<T>,
  config: Pick<ProvisionerConfig, 'site' | 'monitor_host' | 'monitor_port'>,
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
): Promise<T> {
  const health = new OutageTracker(log);
  let monitor: Monitor | undefined;
  try {
    for (;;) {
      try {
        const opened = await open();
        health.succeeded('poll');
        return opened;
      } catch (error) {
        if (!isTransient(error)) throw error;
        health.failed('poll', error.message);
      }
      if (monitor === undefined && config.monitor_port > 0) {
        const metrics = new Metrics({ site: config.site, service: 'provisioner', processMetrics: false });
        registerDatabaseMetrics(metrics, health);
        const ready = () => ({ ready: false, why: health.outage ?? 'starting' }) as const;
        monitor = await startMonitor({
          host: config.monitor_host,
          port: config.monitor_port,
          metrics,
          ready,
          log,
        });
      }
      await sleep(clock, retryMs);
    }
  } finally {
    await monitor?.close();
  }
}

function isTransient(error: unknown): error is Error {
  if (error instanceof DatabaseError) return error.isTransient;
  return error instanceof DatabaseUnavailableError || (error instanceof Error && isTransient(error.cause));
}

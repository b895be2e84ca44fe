// Logs the connections, disconnections and skipped events of discovery watches.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { WatchListener } from './watch.ts';

const logIntervalMs = 60_000;

type WatchLog = Pick<WatchListener, 'skipped' | 'synced' | 'lost'> & Pick<Required<WatchListener>, 'removed'>;

/** Returns the logging callbacks. A repeated warning is logged at most once a minute per instance. */
export function watchLog(log: Logger, clock: Clock): WatchLog {
  const failures = new LogRateLimiter(clock);
  const skips = new LogRateLimiter(clock);
  return {
    lost: (discovery, why, wasSynced, address) => {
      const attempts = failures.add(address ?? discovery);
      if (attempts === undefined) return;
      const text = wasSynced
        ? 'lost a discovery service; trying again'
        : 'cannot watch a discovery service; trying again';
      const event = wasSynced ? 'discovery_lost' : 'discovery_unreachable';
      log.warn({ event, discovery, address, why, attempts }, text);
    },
    synced: (discovery, intervalMs, address) => {
      failures.forget(address ?? discovery);
      log.info(
        { event: 'discovery_connected', discovery, address, interval_ms: intervalMs },
        'watching a discovery service',
      );
    },
    removed: (_discovery, address) => failures.forget(address),
    skipped: (discovery, why) => {
      const skipped = skips.add(discovery);
      if (skipped === undefined) return;
      log.warn(
        { event: 'discovery_event_skipped', discovery, why, skipped },
        'skipped an invalid event from a discovery service',
      );
    },
  };
}

/** Counts occurrences per discovery service and rate-limits their log lines. */
class LogRateLimiter {
  readonly #clock: Clock;
  readonly #services = new Map<string, { loggedAt: number; count: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts one occurrence. Returns the total, or undefined if a line was logged within the last minute. */
  add(discovery: string): number | undefined {
    const now = this.#clock.monotonic();
    const seen = this.#services.getOrInsert(discovery, { loggedAt: Number.NEGATIVE_INFINITY, count: 0 });
    seen.count += 1;
    if (now - seen.loggedAt < logIntervalMs) return undefined;
    seen.loggedAt = now;
    return seen.count;
  }

  forget(discovery: string): void {
    this.#services.delete(discovery);
  }
}

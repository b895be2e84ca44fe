// Provides the gauges of the rollouts that need an operator. Every cluster member reports those of the whole site.

import type { Clock } from '../../../../shared/async/clock.ts';
import { repeat } from '../../../../shared/async/repeat.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { RolloutAttention } from './attention.ts';

const refreshMs = 30_000;

/** Refreshes the gauges until the signal is aborted, so that a scrape never waits for the store. Never rejects. */
export async function reportRollouts(
  attention: Pick<RolloutAttention, 'list'>,
  metrics: Metrics,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const stopped = metrics.gauge({
    name: 'rollouts_stopped',
    help: 'Stopped rollouts whose work is still left to do. Each member reports the whole site.',
  });
  const failed = metrics.gauge({
    name: 'rollouts_with_failed_profile',
    help: 'Rollouts that failed with a profile that new machines still receive. Each member reports the whole site.',
  });
  await repeat({ clock, signal }, { everyMs: refreshMs }, async () => {
    // The store logs its own outages, during which the last values stay.
    const rollouts = await attention.list().catch(() => undefined);
    if (rollouts === undefined) return;
    stopped.set(rollouts.filter((each) => each.needsFollowUp).length);
    failed.set(rollouts.filter((each) => each.servesFailedProfile).length);
  });
}

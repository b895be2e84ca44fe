// Measures event-loop utilisation.

import { performance } from 'node:perf_hooks';

export interface EventLoopUsage {
  /** Wall-clock time spent busy, including time during which other processes had the CPU. */
  readonly activeMs: number;
  /** The busy fraction of the elapsed time, from 0 to 1. */
  readonly share: number;
}

/** Returns a function that measures usage since its previous call, or since this call the first time. */
export function eventLoopMeter(): () => EventLoopUsage {
  let before = performance.eventLoopUtilization();
  return () => {
    const now = performance.eventLoopUtilization();
    const { active, utilization } = performance.eventLoopUtilization(now, before);
    before = now;
    return { activeMs: active, share: utilization };
  };
}

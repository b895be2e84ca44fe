// How busy the event loop of this process is.

import { performance } from 'node:perf_hooks';

export interface EventLoopUsage {
  /** For how long it was busy: milliseconds. What others take of its core counts, too. */
  readonly activeMs: number;
  /** Which share of the time that was: 0 to 1. */
  readonly share: number;
}

/** @returns what tells the use since it was last asked, the first time since now */
export function eventLoopMeter(): () => EventLoopUsage {
  let before = performance.eventLoopUtilization();
  return () => {
    const now = performance.eventLoopUtilization();
    const { active, utilization } = performance.eventLoopUtilization(now, before);
    before = now;
    return { activeMs: active, share: utilization };
  };
}

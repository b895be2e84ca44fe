// Derives the churn schedule and the services' retention settings from the soak duration, so that the buffers reach
// their steady size within the first quarter.

export interface Plan {
  readonly durationMs: number;
  /** New nodes per second. */
  readonly rate: number;
  /** Sampling interval. */
  readonly everyMs: number;
  /** Nodes arrive in consecutive racks. Each rack's nodes start evenly over this period. */
  readonly spanMs: number;
  readonly racks: number;
  readonly nodesPerRack: number;
  /** Offsets from the start of a rack's arrival. */
  readonly rebootAfterMs: number;
  readonly leaveAfterMs: number;
  /** Settings for the provisioner and discovery. */
  readonly holdMs: number;
  readonly backoffMaxMs: number;
  readonly intervalMs: number;
  readonly maxEvents: number;
  readonly provisionedRetentionMs: number;
  readonly eventRing: number;
}

/** One in this many rebooting nodes loses its disk and returns unconfigured. */
export const oneInWiped = 5;

/** Low estimates of events per node in the provisioner and in discovery, so that the retention limits are reached. */
const provisioningEvents = 10;
const nodeEvents = 3;

/** The smallest limit that the event log accepts. */
const minEvents = 1_000;

/** Builds the plan for a duration and a rate of new nodes per second. */
export function planOf({ durationMs, rate }: Pick<Plan, 'durationMs' | 'rate'>): Plan {
  const quarterMs = durationMs / 4;
  // Below ten seconds, process startup would take up most of a rack's lifetime.
  const spanMs = Math.round(clamp(quarterMs / 8, 10_000, 60_000));
  const retainedEvents = (perNode: number) =>
    Math.max(minEvents, Math.round((rate * perNode * quarterMs) / 2 / 1000));
  return {
    durationMs,
    rate,
    everyMs: Math.round(clamp(durationMs / 80, 1_000, 10_000)),
    spanMs,
    racks: Math.ceil(durationMs / spanMs),
    nodesPerRack: Math.max(1, Math.round((rate * spanMs) / 1000)),
    rebootAfterMs: 2 * spanMs,
    leaveAfterMs: 4 * spanMs,
    holdMs: Math.round(Math.min(60_000, quarterMs / 4)),
    backoffMaxMs: Math.round(Math.min(1_800_000, quarterMs / 4)),
    intervalMs: Math.min(60_000, spanMs),
    maxEvents: retainedEvents(provisioningEvents),
    provisionedRetentionMs: Math.round(Math.min(600_000, quarterMs / 4)),
    eventRing: retainedEvents(nodeEvents),
  };
}

/** The provisioner's history of released hosts: TTL, maximum entries and maximum size per entry. */
const historyTtlMs = 2 * 3_600_000;
const maxHistoryEntries = 100_000;
const historyEntryKiB = 2;

/**
 * Returns the maximum expected growth of the host history, in MiB, from the middle of the second quarter to the middle
 * of the last. Every identity is new, so the history grows until it reaches its TTL or size limit.
 */
export function historyGrowthMiB({ durationMs, rate }: Pick<Plan, 'durationMs' | 'rate'>): number {
  const entries = (ms: number) => Math.min(maxHistoryEntries, (rate * Math.min(ms, historyTtlMs)) / 1000);
  return ((entries((durationMs * 7) / 8) - entries((durationMs * 3) / 8)) * historyEntryKiB) / 1024;
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}

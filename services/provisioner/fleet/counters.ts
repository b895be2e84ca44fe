// Per-node history that outlives a host: consecutive failures, provisioning loops, recent upgrades and the last
// incomplete run. It is kept in a size-bounded cache with a TTL.

import type { Clock } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import { maxConsecutiveUpgrades } from '../run/decision.js';
import type { RestoredNode } from './restored-waits.js';

/** The TTL counts from the last time something was recorded for the node. */
export interface CountersLimits {
  readonly maxEntries: number;
  readonly ttlMs: number;
}

const countersLimits: CountersLimits = { maxEntries: 100_000, ttlMs: 2 * 3_600_000 };

/** The window in which a node's returns to provisioning mode are counted. */
export const loopWindowMs = 3_600_000;

/** A node that returns to provisioning mode this many times within the window is in a provisioning loop. */
export const loopThreshold = 3;

/** Higher counts would not lengthen the backoff. */
const maxLoopCount = 32;

/** An upgrade that is not known to have failed. */
interface Upgrade {
  /** The version before the upgrade. */
  readonly from: string;
  /** Monotonic milliseconds. */
  readonly at: number;
}

/** A run that configured its node and did not see it restart. */
export interface IncompleteRun {
  readonly runId: RunId;
  /** False if it is unknown whether the node received the configuration. */
  readonly certain: boolean;
  /** Set if the restart may have happened. The run then counts as incomplete only while the node is in this boot. */
  readonly boot?: BootId | undefined;
}

/** A node's activation failures since its last confirmation. */
interface Rollbacks {
  readonly count: number;
  /** The run that was rolled back last. */
  readonly runId: RunId;
  /** The end of the backoff in monotonic milliseconds; undefined if there is none. */
  readonly retryAt: number | undefined;
}

interface NodeCounters {
  failuresInRow: number;
  /** When the node returned to provisioning mode after being provisioned: monotonic milliseconds, oldest first. */
  returnTimes: readonly number[];
  /** The last provisioned boot. Cleared when another boot is sighted. */
  provisionedBoot: BootId | undefined;
  /** The last boot that reported starting with a configuration. */
  configuredBoot: BootId | undefined;
  incompleteRun: IncompleteRun | undefined;
  /** Consecutive upgrades, oldest first. */
  upgrades: readonly Upgrade[];
  /** Separate from failuresInRow, which each of these runs resets by ending as PROVISIONED. */
  rollbacks: Rollbacks | undefined;
}

/** A shared empty list, which saves two allocations for most nodes. */
const none: readonly never[] = [];

export class Counters {
  readonly #clock: Clock;
  readonly #limits: CountersLimits;
  readonly #entries: TtlCache<Identity, NodeCounters>;

  constructor(clock: Clock, limits: CountersLimits = countersLimits) {
    this.#clock = clock;
    this.#limits = limits;
    this.#entries = new TtlCache(clock, { maxEntries: limits.maxEntries, ttlMs: limits.ttlMs });
  }

  get size(): number {
    return this.#entries.size;
  }

  stopPurging(): void {
    this.#entries.stopPurging();
  }

  /** Returns the number of consecutive runs that failed or whose activation failed. */
  failuresInRow(identity: Identity): number {
    const entry = this.#entries.get(identity);
    return (entry?.failuresInRow ?? 0) + (entry?.rollbacks?.count ?? 0);
  }

  /** Replaces a node's failure counts with those of a previous process, unless they would have expired. */
  restore(identity: Identity, { failures, rollbacks, ageMs, backoffLeftMs }: RestoredNode): void {
    this.#entries.delete(identity);
    if (failures === 0 && rollbacks === undefined) return;
    if (ageMs >= this.#limits.ttlMs && backoffLeftMs === 0) return;
    const entry = this.#touch(identity);
    entry.failuresInRow = Math.max(0, failures - (rollbacks?.count ?? 0));
    entry.rollbacks = rollbacks && { ...rollbacks, retryAt: undefined };
  }

  /** Counts a failure and returns the number of consecutive failures. */
  failed(identity: Identity): number {
    const entry = this.#touch(identity);
    entry.failuresInRow += 1;
    return this.failuresInRow(identity);
  }

  /** Resets the number of consecutive run failures. */
  succeeded(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry !== undefined) entry.failuresInRow = 0;
  }

  /** Returns the number of activation failures since the node's last confirmation. */
  activationFailures(identity: Identity): number {
    return this.#entries.get(identity)?.rollbacks?.count ?? 0;
  }

  /** Counts an activation failure. The node's return to provisioning mode then does not count towards a loop. */
  activationFailed(identity: Identity, runId: RunId, backoffMs: number | undefined): void {
    const entry = this.#touch(identity);
    const retryAt = backoffMs === undefined ? undefined : this.#clock.monotonic() + backoffMs;
    entry.rollbacks = { count: (entry.rollbacks?.count ?? 0) + 1, runId, retryAt };
    entry.provisionedBoot = undefined;
    entry.incompleteRun = undefined;
  }

  wasRolledBack(identity: Identity, runId: RunId): boolean {
    return this.#entries.get(identity)?.rollbacks?.runId === runId;
  }

  /** Returns the remaining backoff after an activation failure in milliseconds, or undefined if none remains. */
  activationBackoffLeftMs(identity: Identity): number | undefined {
    const retryAt = this.#entries.get(identity)?.rollbacks?.retryAt;
    const now = this.#clock.monotonic();
    return retryAt !== undefined && retryAt > now ? retryAt - now : undefined;
  }

  /** Ends the backoff after an activation failure, but keeps the count. */
  endActivationBackoff(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry?.rollbacks !== undefined) entry.rollbacks = { ...entry.rollbacks, retryAt: undefined };
  }

  /** Resets the count of activation failures. */
  confirmed(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry !== undefined) entry.rollbacks = undefined;
  }

  /** Records the provisioned boot, so that a sighting of a later boot counts towards a loop. */
  provisioned(identity: Identity, boot: BootId): void {
    const entry = this.#touch(identity);
    entry.provisionedBoot = boot;
    entry.upgrades = none;
  }

  /** Records the version that the node was upgraded from. */
  upgraded(identity: Identity, from: string): void {
    const entry = this.#touch(identity);
    const at = this.#clock.monotonic();
    entry.upgrades = [...this.#upgradesOf(entry).slice(1 - maxConsecutiveUpgrades), { from, at }];
  }

  /** Returns the starting version of each upgrade since the node was last provisioned, oldest first. */
  upgradedFrom(identity: Identity): readonly string[] {
    const entry = this.#entries.get(identity);
    return entry === undefined ? [] : this.#upgradesOf(entry).map(({ from }) => from);
  }

  /**
   * Records a boot in provisioning mode. The first boot after a provisioned one counts as a return.
   *
   * @returns the number of returns within the loop window, or 0 if this sighting is not a return
   */
  sighted(identity: Identity, boot: BootId): number {
    const before = this.#entries.get(identity)?.provisionedBoot;
    if (before === undefined || before === boot) return 0;
    return this.countReturn(identity);
  }

  /** Counts an actual or prevented return to provisioning mode. Returns the count within the loop window. */
  countReturn(identity: Identity): number {
    const entry = this.#touch(identity);
    const now = this.#clock.monotonic();
    entry.provisionedBoot = undefined;
    const before = entry.returnTimes.filter((at) => at > now - loopWindowMs).slice(1 - maxLoopCount);
    entry.returnTimes = [...before, now];
    return entry.returnTimes.length;
  }

  /** Exempts the node's next boot from loop detection, because an operator caused it. */
  expectReturn(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry !== undefined) entry.provisionedBoot = undefined;
  }

  /** Records the latest run that left the node configured but not restarted. */
  recordIncompleteRun(identity: Identity, run: IncompleteRun): void {
    this.#touch(identity).incompleteRun = run;
  }

  /**
   * Records that the node started with a configuration. Repeats for the same boot are ignored, because discovery
   * snapshots replay the report even after the node has returned to provisioning mode.
   */
  reportedConfigured(identity: Identity, boot: BootId): void {
    const entry = this.#entries.get(identity);
    if (entry === undefined || entry.configuredBoot === boot) return;
    entry.configuredBoot = boot;
    this.restarted(identity);
  }

  /** Clears the incomplete run and the upgrade history, because the node has restarted with a configuration. */
  restarted(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry === undefined) return;
    entry.incompleteRun = undefined;
    entry.upgrades = none;
  }

  /** Returns the run that left the node configured but not restarted, if that still applies to `boot`. */
  incompleteRun(identity: Identity, boot: BootId): IncompleteRun | undefined {
    const run = this.#entries.get(identity)?.incompleteRun;
    return run?.boot === undefined || run.boot === boot ? run : undefined;
  }

  /**
   * Returns the unexpired upgrades. Each expires individually, even if failures keep renewing the cache entry, so
   * that a node is retried after the cause of an upgrade loop has been fixed.
   */
  #upgradesOf({ upgrades }: NodeCounters): readonly Upgrade[] {
    const since = this.#clock.monotonic() - this.#limits.ttlMs;
    return upgrades.filter(({ at }) => at > since);
  }

  #touch(identity: Identity): NodeCounters {
    const entry = this.#entries.get(identity) ?? newEntry();
    this.#entries.set(identity, entry);
    return entry;
  }
}

/** Uses one literal so that all entries share a V8 hidden class. Spreading would double the memory per entry. */
function newEntry(): NodeCounters {
  return {
    failuresInRow: 0,
    returnTimes: none,
    provisionedBoot: undefined,
    configuredBoot: undefined,
    incompleteRun: undefined,
    upgrades: none,
    rollbacks: undefined,
  };
}

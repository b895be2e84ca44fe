// What is remembered of an identity across its records: failures in a row, whether it comes back from being
// provisioned again and again, from which versions it was upgraded (design, section 5), and which run left it without
// its restart. Bounded in number and in time.

import type { Clock } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import { maxConsecutiveUpgrades } from '../run/decision.js';

/** How long an identity is remembered after it was last counted, and how many are. */
export interface CountersLimits {
  readonly maxEntries: number;
  readonly ttlMs: number;
}

const countersLimits: CountersLimits = { maxEntries: 100_000, ttlMs: 2 * 3_600_000 };

/** Comebacks within this time are of one loop. */
export const loopWindowMs = 3_600_000;

/** From this many comebacks on, a node is looping. */
export const loopThreshold = 3;

/** Comebacks beyond this many make no difference any more. */
const maxLoopCount = 32;

/** An upgrade that has ended well, as far as anybody knows. */
interface Upgrade {
  /** The version before. */
  readonly from: string;
  /** Monotonic milliseconds. */
  readonly at: number;
}

/** A run that configured its node and did not see it restart. */
export interface IncompleteRun {
  readonly runId: RunId;
  /** False where it may have configured it. */
  readonly certain: boolean;
  /** Set where it may have restarted it: then it was cut off only while the node is still in this boot. */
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
  /** Monotonic milliseconds, oldest first. */
  returnTimes: readonly number[];
  /** The boot that was last provisioned, until another one of the node is seen. */
  provisionedBoot: BootId | undefined;
  /** The boot in which the node last said that it came up configured. */
  configuredBoot: BootId | undefined;
  incompleteRun: IncompleteRun | undefined;
  /** In a row, oldest first. */
  upgrades: readonly Upgrade[];
  /** Separate from failuresInRow, which each of these runs resets by ending as PROVISIONED. */
  rollbacks: Rollbacks | undefined;
}

/** What most nodes have of each list: one for all of them. */
const none: readonly never[] = [];

export class Counters {
  readonly #clock: Clock;
  readonly #limits: CountersLimits;
  /** Set anew whenever it is touched. */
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

  /** @returns how many failures in a row it has now */
  failed(identity: Identity): number {
    const entry = this.#touch(identity);
    entry.failuresInRow += 1;
    return this.failuresInRow(identity);
  }

  /** Ends a row of failures. */
  succeeded(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry !== undefined) entry.failuresInRow = 0;
  }

  /** Returns the number of activation failures since the node's last confirmation. */
  activationFailures(identity: Identity): number {
    return this.#entries.get(identity)?.rollbacks?.count ?? 0;
  }

  /** Counts an activation failure. The node's return to provisioning mode is then not a comeback. */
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

  /** Remembers which boot was provisioned, so that the node's next one in provisioning mode counts. */
  provisioned(identity: Identity, boot: BootId): void {
    const entry = this.#touch(identity);
    entry.provisionedBoot = boot;
    entry.upgrades = none;
  }

  /** Remembers the version from which the node was upgraded. */
  upgraded(identity: Identity, from: string): void {
    const entry = this.#touch(identity);
    const at = this.#clock.monotonic();
    entry.upgrades = [...this.#upgradesOf(entry).slice(1 - maxConsecutiveUpgrades), { from, at }];
  }

  /** @returns the versions from which its upgrades since it was last provisioned started, oldest first */
  upgradedFrom(identity: Identity): readonly string[] {
    const entry = this.#entries.get(identity);
    return entry === undefined ? [] : this.#upgradesOf(entry).map(({ from }) => from);
  }

  /**
   * To be told each boot in provisioning mode. The first one after that which was provisioned is a
   * comeback.
   *
   * @returns how many comebacks there were within an hour, or 0 where this is none
   */
  sighted(identity: Identity, boot: BootId): number {
    const before = this.#entries.get(identity)?.provisionedBoot;
    if (before === undefined || before === boot) return 0;
    return this.countReturn(identity);
  }

  /** Counts a comeback, also that of a node that says it would come back. @returns as {@link sighted} */
  countReturn(identity: Identity): number {
    const entry = this.#touch(identity);
    const now = this.#clock.monotonic();
    entry.provisionedBoot = undefined;
    const before = entry.returnTimes.filter((at) => at > now - loopWindowMs).slice(1 - maxLoopCount);
    entry.returnTimes = [...before, now];
    return entry.returnTimes.length;
  }

  /** It was made to come back: its next boot in provisioning mode is no comeback. */
  expectReturn(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry !== undefined) entry.provisionedBoot = undefined;
  }

  /** Remembers, of several, the last run that left the node configured and not restarted. */
  recordIncompleteRun(identity: Identity, run: IncompleteRun): void {
    this.#touch(identity).incompleteRun = run;
  }

  /** The node says that it came up configured. Snapshots say it again, also when it wants provisioning anew since. */
  reportedConfigured(identity: Identity, boot: BootId): void {
    const entry = this.#entries.get(identity);
    if (entry === undefined || entry.configuredBoot === boot) return;
    entry.configuredBoot = boot;
    this.restarted(identity);
  }

  /** The node has restarted into a configuration: whatever was left undone before is done. */
  restarted(identity: Identity): void {
    const entry = this.#entries.get(identity);
    if (entry === undefined) return;
    entry.incompleteRun = undefined;
    entry.upgrades = none;
  }

  /** @returns the run that left the node configured and not restarted, where it is now in this boot */
  incompleteRun(identity: Identity, boot: BootId): IncompleteRun | undefined {
    const run = this.#entries.get(identity)?.incompleteRun;
    return run?.boot === undefined || run.boot === boot ? run : undefined;
  }

  /** Each is forgotten by itself, however often the node fails since: then what has made a loop may be mended. */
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

/** Entries of one shape: of those that are put together by spreading, each would have a shape of its own, as large as it. */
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

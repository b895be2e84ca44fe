// Caches each node's recent runs and its last host record, including after release. The cache is bounded by size
// and TTL, and is updated from provisioning events and host releases.

import type { Clock } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { EventSink, ProvisioningEvent } from '../model/event.js';
import {
  type Conflict,
  type HostHistory,
  type Loop,
  maxRunsPerHost,
  type ReleasedHost,
  type RunRecord,
  unfinishedRunDefaults,
} from './host-history.js';
import {
  flat,
  noRuns,
  type PackedHost,
  type PackedRuns,
  packHost,
  packRuns,
  unpackHost,
  unpackRuns,
} from './packed.js';

export interface HistoryLimits {
  /** Runs kept per node. */
  readonly runs: number;
  readonly identities: number;
  /** Counted from the last update of an entry. */
  readonly ttlMs: number;
}

const historyLimits: HistoryLimits = { runs: maxRunsPerHost, identities: 100_000, ttlMs: 2 * 3_600_000 };

/** In characters, for a node's last run and for its earlier runs. */
const maxMessageLength = { last: 1_000, earlier: 200 } as const;

type Writable<T> = { -readonly [K in keyof T]: T[K] };

interface Entry {
  /** The newest run. It moves to `earlier` when the host is released. */
  last: Writable<RunRecord> | undefined;
  /** Newest first. */
  earlier: PackedRuns;
  released: PackedHost | undefined;
  loop: Loop | undefined;
  conflict: Conflict | undefined;
}

type OfType<T extends ProvisioningEvent['type']> = Extract<ProvisioningEvent, { readonly type: T }>;

export interface HistoryOptions {
  readonly clock: Clock;
  /** Whether the fleet has a record of the node. Such entries do not expire. */
  readonly isKnown: (identity: Identity) => boolean;
  readonly limits?: HistoryLimits;
}

export class History implements EventSink {
  readonly #clock: Clock;
  readonly #limits: HistoryLimits;
  /** Every update sets the entry again, which restarts its TTL. */
  readonly #entries: TtlCache<Identity, Entry>;

  constructor({ clock, isKnown, limits = historyLimits }: HistoryOptions) {
    this.#clock = clock;
    this.#limits = limits;
    this.#entries = new TtlCache(clock, {
      maxEntries: limits.identities,
      ttlMs: limits.ttlMs,
      renew: isKnown,
    });
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Returns undefined if there is no entry for the node. */
  of(identity: Identity): HostHistory | undefined {
    const entry = this.#entries.get(identity);
    if (entry === undefined) return undefined;
    const { released, loop, conflict } = entry;
    return { identity, runs: runsOf(entry), released: released && unpackHost(released), loop, conflict };
  }

  /** Returns the newest run that has an outcome. */
  lastEnded(identity: Identity): RunRecord | undefined {
    const entry = this.#entries.get(identity);
    if (entry?.last?.outcome !== undefined) return entry.last;
    return entry && unpackRuns(entry.earlier).find(({ outcome }) => outcome !== undefined);
  }

  publish(event: ProvisioningEvent): void {
    switch (event.type) {
      case 'HOST_QUEUED': {
        const entry = this.#entries.get(event.identity);
        if (entry !== undefined) entry.released = undefined;
        return;
      }
      case 'RUN_STARTED':
        this.#start(event);
        return;
      case 'RUN_FINISHED':
        this.#finish(event);
        return;
      case 'NODE_CONFIRMED':
        this.#recordConfirmation(event.identity, event.runId, { confirmation: 'CONFIRMED' });
        return;
      case 'CONFIRMATION_MISSED':
        this.#recordConfirmation(event.identity, event.runId, { confirmation: 'MISSED' });
        return;
      case 'ACTIVATION_FAILED':
        this.#recordConfirmation(event.identity, event.runId, {
          confirmation: 'ACTIVATION_FAILED',
          activationMessage: event.message,
        });
        return;
      case 'PROVISION_LOOP':
        this.#touch(event.identity).loop = { times: event.times, withinMs: event.withinMs };
        return;
      case 'NODE_CONFLICT': {
        const { address, newcomerAddress } = event;
        this.#touch(event.identity).conflict = { at: this.#clock.now(), address, newcomerAddress };
        return;
      }
      default:
    }
  }

  /** Removes the entries of nodes that move to another member, whose runs this cache would miss. */
  forget(matches: (identity: Identity) => boolean): void {
    this.#entries.deleteIf(matches);
  }

  /** Stores the released host, and packs its last run because that is now unlikely to change. */
  recordRelease(identity: Identity, host: ReleasedHost): void {
    const entry = this.#touch(identity);
    entry.released = packHost(host);
    if (entry.last?.outcome === undefined) return;
    entry.earlier = packRuns(runsOf(entry));
    entry.last = undefined;
  }

  #start({ identity, runId, fence, bootId }: OfType<'RUN_STARTED'>): void {
    const entry = this.#touch(identity);
    entry.released = undefined;
    entry.loop = undefined;
    const before = runsOf(entry).slice(0, this.#limits.runs - 1);
    // The newest activation failure keeps its full hook output, which explains the retries that follow.
    const newestRollback = before.find((run) => run.activationMessage !== undefined);
    entry.earlier = packRuns(
      before.map((run) => ({
        ...run,
        message: truncate(run.message, maxMessageLength.earlier),
        ...(run.activationMessage !== undefined &&
          run !== newestRollback && {
            activationMessage: truncate(run.activationMessage, maxMessageLength.earlier),
          }),
      })),
    );
    entry.last = {
      runId: flat(runId),
      fence,
      bootId: flat(bootId),
      startedAt: this.#clock.now(),
      ...unfinishedRunDefaults,
    };
  }

  #finish(event: OfType<'RUN_FINISHED'>): void {
    const run = this.#touch(event.identity).last;
    if (run?.runId !== event.runId) return;
    // V8 stores small integers inline, but allocates fractions on the heap.
    run.durationMs = Math.round(event.durationMs);
    run.outcome = event.outcome;
    run.reason = event.reason;
    run.message = truncate(event.message, maxMessageLength.last);
    run.lastStep = event.lastStep;
    run.unsettled = event.unsettled;
  }

  #recordConfirmation(
    identity: Identity,
    runId: RunId,
    result: Pick<RunRecord, 'confirmation' | 'activationMessage'>,
  ): void {
    const entry = this.#entries.get(identity);
    if (entry === undefined) return;
    const update = { ...result, confirmationAt: this.#clock.now() };
    if (entry.last?.runId === runId) {
      entry.last = { ...entry.last, ...update };
    } else {
      const earlier = unpackRuns(entry.earlier);
      if (!earlier.some((run) => run.runId === runId)) return;
      entry.earlier = packRuns(earlier.map((run) => (run.runId === runId ? { ...run, ...update } : run)));
    }
    this.#touch(identity);
  }

  #touch(identity: Identity): Entry {
    const entry = this.#entries.get(identity) ?? newEntry();
    this.#entries.set(identity, entry);
    return entry;
  }
}

function newEntry(): Entry {
  return {
    last: undefined,
    earlier: noRuns,
    released: undefined,
    loop: undefined,
    conflict: undefined,
  };
}

/** Newest first. */
function runsOf({ last, earlier }: Entry): RunRecord[] {
  return last === undefined ? unpackRuns(earlier) : [last, ...unpackRuns(earlier)];
}

function truncate(text: string, length: number): string {
  return flat(text.length <= length ? text : `${text.slice(0, length - 3)}...`);
}

// Measures the silence of ephemeral nodes, and forgets their names. Only time in which a report would have arrived
// counts, by the monotonic clock.
//
// A name is forgotten once it has been silent for its token's duration, and has also missed four check-ins. Silence
// does not count while discovery or the database is down, provisioning is paused, or enrolment is closed. After such
// an outage, or a restart of this process, a silent name must miss four check-ins again, and each then counts as at
// least 20 minutes. A brief reconnection to the same discovery processes takes back only one missed check-in.
//
// If no machine reports at all, either the fleet has scaled to zero or the network has failed. The provisioner
// assumes a network failure, and stops counting, if any of these is true:
// - The site has an enrolled, confirmed node that is not ephemeral.
// - Ten or more ephemeral nodes fell silent without reporting that they were shutting down.
// - One ephemeral node fell silent in that way, and its token has expired, so that it could not enrol again.
//
// For example, if a site's last three runners shut down cleanly, their names are forgotten on time. If twelve vanish
// together, their names stay until some machine reports again.
//
// Retired names, static targets, approved replacements and confirmed nodes without a node key are never forgotten.

import { repeat } from '../../../../shared/async/repeat.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { tryParseJson } from '../../../../shared/json.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import type { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import type { WatchStatus } from '../../cycle/sightings/watch.ts';
import type { Binding } from '../../model/binding.ts';
import type { HostEvent, NodeEvent, SightedNode } from '../../model/node-event.ts';
import { isOpen, type NodeRecord } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import { bindingChanged } from './binding-event.ts';
import type { Bindings } from './bindings.ts';
import { ReachableTime } from './reachable-time.ts';

export interface EphemeralNamesOptions extends Pick<Runtime, 'clock' | 'log' | 'events' | 'signal'> {
  readonly bindings: Pick<Bindings, 'all' | 'get' | 'update'>;
  readonly records: Pick<NodeRecords, 'all' | 'get' | 'update' | 'flushBriefly'>;
  readonly deliveries: { forget(identity: Identity): Promise<void> };
  /** Returns true while the scheduler has the node, whose sightings discovery can withhold. */
  readonly hasHost: (identity: Identity) => boolean;
  readonly watches: () => readonly Pick<WatchStatus, 'connected' | 'since' | 'epoch'>[];
  /** Returns false while this process could not enrol a node that returns. */
  readonly isServing: () => boolean;
  readonly listRefusals: SiteRefusals['list'];
  readonly sightingIntervalMs: () => number;
  readonly logId: () => string;
}

interface Silence {
  ms: number;
  /** The check-ins that were missed since the last report or outage. It can be fractional. */
  missed: number;
  intervalMs: number;
  /** The reachable time up to which the silence has been counted. */
  countedTo: number;
  /** The value of `#connections()` when the silence was last counted. A change indicates an outage. */
  connections: string | undefined;
  /** True if the node's last report announced a stop. */
  readonly hasStopped?: boolean;
}

const tickMs = 10_000;
const minMissedCheckIns = 4;
const intervals = {
  /** A shorter interval would leave a node no time to retry after an outage. */
  minMs: 20_000,
  /** An outage can hide that a node was given a longer interval. Four such intervals exceed `maxMs` and its jitter. */
  afterOutageMs: 20 * 60_000,
  /** An agent reports at least this often. */
  maxMs: 3_600_000,
  /** A refused agent retries at least this often. */
  refusedMs: 60_000,
};
/** A restart or a handover loses at most this much of a silence. */
const checkpointMs = 3_600_000;
const batchSize = 16;
/** If this many nodes stop reporting unannounced, and no other reports, a network failure is the likely cause. */
const massSilence = 10;

export class EphemeralNames {
  readonly #options: EphemeralNamesOptions;
  readonly #reachable: ReachableTime;
  readonly #warning: ThrottledWarning;
  #silences = new Map<Identity, Silence>();
  /** The values at the last tick. */
  #last: { readonly connections: string | undefined; readonly reachableMs: number } = {
    connections: undefined,
    reachableMs: 0,
  };
  #lastEpochs: string | undefined;
  #lastRefusalAt: number | undefined;

  constructor(options: EphemeralNamesOptions) {
    this.#options = options;
    this.#reachable = new ReachableTime(options.clock);
    this.#warning = new ThrottledWarning(options.clock, (message) =>
      options.log.warn({ event: 'ephemeral_name_not_forgotten' }, message),
    );
  }

  start(): void {
    void repeat(this.#options, { everyMs: tickMs, waitsFirst: true }, () => this.#tick());
  }

  /** Takes every event from discovery, also of other members' nodes, as evidence that the site can be reached. */
  observe(event: NodeEvent): void {
    if (event.node.source !== 'REPORTED') return;
    // A stopping node's silence starts now, and it promises no further report.
    if (event.type === 'SHUTDOWN') this.#reachable.reported(0);
    // Discovery repeats a sighting without a new report.
    const isReport = event.type === 'STARTUP' || (event.type === 'PROVISIONED' && !event.isReplayed);
    if (isReport) this.#reachable.reported(this.#intervalOf(event.node));
  }

  /** Ends a node's silence. Call it with the events that have passed the gate. */
  consider({ type, node }: HostEvent): void {
    const { bindings, records } = this.#options;
    const { identity } = node;
    if (type === 'EXPIRED' || limitOf(bindings.get(identity), records.get(identity)) === undefined) return;
    this.#reset(identity, this.#intervalOf(node), type === 'SHUTDOWN');
  }

  #reset(identity: Identity, intervalMs: number, hasStopped = false): void {
    const [countedTo, connections] = [this.#reachable.ms, this.#connections()];
    this.#silences.set(identity, { ms: 0, missed: 0, intervalMs, countedTo, connections, hasStopped });
    this.#options.records.update(identity, ({ silence }) => silence && { silence: undefined });
  }

  #intervalOf({ checkIn, checkInIntervalMs = intervals.maxMs }: SightedNode): number {
    return Math.max(checkIn ? checkInIntervalMs : this.#options.sightingIntervalMs(), intervals.minMs);
  }

  async #tick(): Promise<void> {
    const { signal } = this.#options;
    if (this.#expectsReports()) await this.#observeRefusals();
    else this.#reachable.reported(0);
    const due = this.#count();
    while (due.length > 0 && !signal.aborted)
      await Promise.all(due.splice(0, batchSize).map((identity) => this.#forget(identity)));
  }

  /** Returns false if it is plausible that no node reports, as in a site that has scaled to zero. */
  #expectsReports(): boolean {
    const { bindings, records, clock } = this.#options;
    const missing = [...this.#silences].filter(([, { hasStopped }]) => !hasStopped);
    if (missing.length >= massSilence) return true;
    // A node with an expired token could not enrol again if it were forgotten by mistake.
    if (missing.some(([identity]) => hasExpiredToken(bindings.get(identity), clock.now()))) return true;
    for (const [identity, { ephemeralMs }] of bindings.all)
      if (ephemeralMs === undefined && records.get(identity)?.state === 'CONFIRMED') return true;
    return false;
  }

  /** In a site without other nodes, a machine that waits for a bound name is the only evidence. */
  async #observeRefusals(): Promise<void> {
    if (this.#silences.size === 0 || this.#reachable.ms !== this.#last.reachableMs) return;
    const { reasons } = await this.#options.listRefusals({ identity: '', limit: 1 });
    const lastAt = reasons.find(({ reason }) => reason === 'KEY_MISMATCH')?.lastAt;
    if (lastAt !== undefined && lastAt !== this.#lastRefusalAt) this.#reachable.reported(intervals.refusedMs);
    this.#lastRefusalAt = lastAt;
  }

  /** Identifies the log and the connections to discovery. Returns undefined during an outage. */
  #connections(): string | undefined {
    const { watches, isServing, logId } = this.#options;
    const all = watches();
    if (!isServing() || !all.every(({ connected }) => connected)) return undefined;
    return [logId(), ...all.map(({ since }) => since)].join();
  }

  /** Adds the time since the last tick to each silence, and returns the names that are due. */
  #count(): Identity[] {
    const { bindings, records, hasHost, sightingIntervalMs } = this.#options;
    const [connections, reachableMs, logId] = [
      this.#connections(),
      this.#reachable.ms,
      this.#options.logId(),
    ];
    const epochs = connections && [logId, ...this.#options.watches().map(({ epoch }) => epoch)].join();
    const isReconnection = epochs !== undefined && epochs === this.#lastEpochs;
    this.#lastEpochs = epochs;
    this.#last = { connections, reachableMs };
    const previous = this.#silences;
    this.#silences = new Map();
    for (const [identity, ephemeralMs] of this.#names()) {
      const stored = records.get(identity)?.silence;
      const storedMs = stored?.logId === logId ? stored.ms : 0;
      const silence = previous.get(identity) ?? {
        ms: storedMs,
        missed: 0,
        intervalMs: hasHost(identity)
          ? Math.max(sightingIntervalMs(), intervals.minMs)
          : intervals.afterOutageMs,
        countedTo: reachableMs,
        connections,
      };
      const passedMs = reachableMs - silence.countedTo;
      const wasOutage = connections === undefined || connections !== silence.connections;
      silence.countedTo = reachableMs;
      silence.connections = connections;
      if (wasOutage) {
        // A brief reconnection to the same processes hid at most one check-in. Some proxies force one regularly.
        silence.missed = isReconnection ? Math.max(silence.missed - 1, 0) : 0;
        silence.intervalMs = Math.max(silence.intervalMs, intervals.afterOutageMs);
      } else {
        silence.ms += passedMs;
        // A long gap between two reports of other nodes can hide a short outage.
        silence.missed += Math.min(passedMs / silence.intervalMs, 1);
      }
      this.#silences.set(identity, silence);
      if (hasHost(identity)) this.#reset(identity, silence.intervalMs);
      // A due name is stored too, so that its record is deleted even if a crash follows the deletion of its binding.
      else if (
        silence.ms >= storedMs + checkpointMs ||
        (storedMs === 0 && this.#isDue(identity, bindings.get(identity)))
      )
        records.update(identity, () => ({ ephemeralMs, silence: { ms: Math.round(silence.ms), logId } }));
    }
    return [...this.#silences.keys()].filter((identity) => this.#isDue(identity, bindings.get(identity)));
  }

  /** Returns each ephemeral name with its limit. */
  #names(): Map<Identity, number> {
    const { bindings, records } = this.#options;
    const names = new Map<Identity, number>();
    const add = (identity: Identity) => {
      const limit = limitOf(bindings.get(identity), records.get(identity));
      if (limit !== undefined) names.set(identity, limit);
    };
    for (const [identity, { ephemeralMs }] of bindings.all) if (ephemeralMs !== undefined) add(identity);
    for (const { identity, ephemeralMs } of records.all()) if (ephemeralMs !== undefined) add(identity);
    return names;
  }

  #isDue(identity: Identity, binding: Binding | undefined): boolean {
    const { records, hasHost } = this.#options;
    const [silence, record] = [this.#silences.get(identity), records.get(identity)];
    const limit = limitOf(binding, record);
    if (silence === undefined || limit === undefined) return false;
    return (
      silence.ms >= limit &&
      silence.missed >= minMissedCheckIns &&
      !hasHost(identity) &&
      !awaitsReport(record)
    );
  }

  async #forget(identity: Identity): Promise<void> {
    const { bindings, records, deliveries, events } = this.#options;
    try {
      await records.flushBriefly();
      let isDue = false;
      const updated = await bindings.update(identity, async (current) => {
        isDue = this.#isDue(identity, current) && this.#connections() === this.#last.connections;
        if (!isDue) return current;
        // Nothing would find the deliveries of a name whose binding and record are gone.
        await deliveries.forget(identity);
        return undefined;
      });
      if (isDue) events.publish(bindingChanged(identity, 'FORGOTTEN', updated));
    } catch (error) {
      this.#warning.record(
        () => `cannot forget the ephemeral name ${identity}: ${messageOf(error)}; retrying`,
      );
    }
  }
}

/** Returns the silence after which a name is forgotten, or undefined if it never is. */
function limitOf(binding: Binding | undefined, record: NodeRecord | undefined): number | undefined {
  // A static target sends no reports.
  if (record?.source === 'PROBED' || record?.retiredAt !== undefined || binding?.retired) return undefined;
  if (binding !== undefined) return binding.ephemeralMs;
  // A confirmed node without a binding has no key, unless it was being forgotten.
  return record?.confirmed === undefined || record.silence !== undefined ? record?.ephemeralMs : undefined;
}

function hasExpiredToken(binding: Binding | undefined, now: number): boolean {
  const { exp } = Object(tryParseJson(binding?.claims ?? ''));
  return typeof exp === 'number' && exp * 1000 <= now;
}

/** An agent does not report while its hooks run. Each of these waits has a deadline. */
function awaitsReport(record: NodeRecord | undefined): boolean {
  return record?.state === 'AWAITING_CONFIRMATION' || isOpen(record?.update) || isOpen(record?.renewal);
}

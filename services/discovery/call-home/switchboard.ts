// Decides which call-home nodes hold a stream, offers only those to watchers, and connects tunnels to them.
// Only the boot that holds an identity's lease can hold its stream. A node without a stream keeps its lease by
// reporting as usual, so a provisioner does not forget its backoff.

import type { Clock } from '../../../shared/async/clock.ts';
import type { BootId, Identity } from '../../../shared/model/identity.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { Metrics } from '../../../shared/telemetry/metrics.ts';
import { maxTunnelsPerStream, type Presence, type TunnelRefusal } from '../../../shared/tunnel/protocol.ts';
import type { Reply, Report } from '../model/announcement.ts';
import { type Boot, isSameBoot } from '../model/boot.ts';
import { isNameRepeat } from '../model/name-repeat.ts';
import type { NodeEvent } from '../model/node-event.ts';
import { type Lease, nodeOf } from '../registry/lease.ts';
import type { Registry } from '../registry/registry.ts';
import { type Caller, newCaller } from './caller.ts';
import { type CallHomeMetrics, type CallHomeReadings, callHomeMetrics } from './metrics.ts';
import type { NodeStream, Tunnel, TunnelPeer } from './node-stream.ts';
import { StreamPool } from './stream-pool.ts';

export interface SwitchboardOptions {
  readonly clock: Clock;
  readonly registry: Pick<Registry, 'leaseOf' | 'keepAlive'>;
  readonly maxStreams: number;
  readonly maxKeepOpenStreams: number;
  /** A stream that no provisioner has used or released gives way after this time. */
  readonly idleTimeoutMs: number;
  readonly checkInIntervalMs: number;
  /** The total rate at which waiting nodes are told to try again. */
  readonly attemptsPerSecond: number;
  /** Receives the events that watchers may see. */
  readonly emit: (event: NodeEvent) => void;
  readonly metrics: Metrics;
}

/** The answer to an accepted report. */
export interface Admission {
  readonly held: boolean;
  readonly nextReportMs: number;
}

/** A node as a provisioner names it. Without a boot ID, it is the boot that holds the lease. */
export interface Target {
  readonly identity: Identity;
  readonly bootId: BootId | undefined;
}

type IdentifiedBoot = Boot & { readonly identity: Identity };

/** A live node restores a lost stream within this time, and keeps its place meanwhile. */
const reconnectMs = 3000;

/** Allows for the node's jitter and for connecting. */
const lateBy = (delayMs: number) => delayMs * 1.1 + reconnectMs;

/** The longest delay of a node that could not reach discovery. */
const reconnectBackoffMs = 60_000;
const minRetryMs = 1000;
/** How long a provisioner has to retry once the configured node that it wanted has called. */
const wantedMs = 30_000;
/** How long a report that asks for a renewal holds a spare place. A tunnel extends it. */
const renewalMs = 60_000;

/** A configured node's stream gives way to another's if no provisioner has used it or asked for it for this long. */
const unneededMs = 45_000;
/** The share of the pool that rollouts should fill. The rest is for new machines and renewals. */
const callInShare = 0.75;
/** A node gets a place for its repeats only while the pool is below this share. */
const repeatShare = 0.75;

/** Most configured nodes have no place, and then need a tick only to be forgotten after their lease. */
const dormantMs = 60_000;

/** A boot that contests a lease retries quickly at first, because the contest usually ends within seconds. */
const quickAttempts = 5n;

export class Switchboard {
  readonly #options: SwitchboardOptions;
  readonly #callers = new Map<Identity, Caller>();
  readonly #pool: StreamPool<Caller>;
  /** Configured nodes have their own pool, so that they never displace a waiting node. */
  readonly #keptOpen: StreamPool<Caller>;
  readonly #metrics: CallHomeMetrics;
  readonly #startedAt: number;
  /** How far provisioners have worked through the pool: the latest `placedAt` that got a tunnel, and when one last did. */
  readonly #progress = { placedAt: 0, at: 0 };

  constructor(options: SwitchboardOptions) {
    const { clock } = options;
    this.#options = options;
    this.#startedAt = clock.monotonic();
    this.#pool = new StreamPool(options.maxStreams, clock, (caller) => {
      this.#metrics.streamEvicted();
      caller.lacksPlace = !this.#isUnneeded(caller);
      this.#dismiss(caller);
    });
    this.#keptOpen = new StreamPool(options.maxKeepOpenStreams, clock, () => {});
    this.#metrics = callHomeMetrics(options.metrics, () => this.#readings());
  }

  /** Passes on a registry event, but withholds the sighting of a call-home node until it holds a stream. */
  publish(event: NodeEvent): void {
    const { type, node } = event;
    const known = this.#callers.get(node.identity);
    if (known !== undefined) known.dormantUntil = 0;
    if (isCallHome(node.address)) {
      if (type === 'STARTUP' || type === 'SIGHTED' || type === 'UPGRADED') {
        const caller = this.#callerFor(node);
        if (caller.stream === undefined) {
          if (type !== 'SIGHTED' || caller.withheld === undefined) caller.withheld = type;
          return;
        }
        caller.offered = true;
      }
      // A node that was only waiting here may hold a stream at another instance.
      if (type === 'EXPIRED' && this.find(node)?.offered === false) return;
    }
    this.#options.emit(event);
  }

  /** True for a call-home node that watchers cannot see, because it holds no stream. */
  isWaiting(lease: Lease): boolean {
    return isCallHome(lease.address) && this.find(lease)?.stream === undefined;
  }

  /** Yields the leases that a watcher's snapshot may include. */
  *offered(leases: Iterable<Lease>): Generator<Lease> {
    for (const lease of leases) if (!this.isWaiting(lease)) yield lease;
  }

  /** Returns the state of a boot, or undefined if it does not hold a call-home lease. */
  find(boot: IdentifiedBoot): Caller | undefined {
    const caller = this.#callers.get(boot.identity);
    return caller !== undefined && isSameBoot(caller, boot) ? caller : undefined;
  }

  /** True if the stream of this configured boot would be held. Counts a refusal otherwise. */
  mayKeepOpen(boot: IdentifiedBoot): boolean {
    const caller = this.find(boot);
    if (this.#keptOpen.free > 0 || (caller !== undefined && this.#keptOpen.has(caller))) return true;
    this.#metrics.streamRefused('KEEP_OPEN');
    return false;
  }

  /**
   * Decides whether to hold the stream on which the registry has just accepted a report. A held stream replaces the
   * boot's previous one. The transport ends a stream that is not held.
   */
  admit(stream: NodeStream, report: Report, reply: Reply, keepOpen: boolean): Admission {
    const lease = this.#options.registry.leaseOf(report.identity);
    if (lease === undefined || !isSameBoot(lease, report)) {
      const nextReportMs = report.sequence <= quickAttempts ? minRetryMs : reply.nextReportMs;
      return { held: false, nextReportMs };
    }
    const caller = this.#callerFor(lease);
    caller.reports++;
    caller.dormantUntil = 0;
    caller.isConfigured = lease.phase === 'CONFIGURED';
    caller.isRepeating = isNameRepeat(report, reply);
    caller.needsRenewal = report.checkIn?.renewalDue === true;
    caller.lacksPlace = false;
    if (caller.needsRenewal) caller.wantedUntil = Math.max(caller.wantedUntil, this.#now() + renewalMs);
    const hadPlace = this.#pool.has(caller);
    if (!this.#takePlace(caller, lease, keepOpen)) {
      caller.lacksPlace = this.#now() < caller.wantedUntil;
      if (caller.stream === stream) caller.stream = undefined;
      // An earlier stream of the boot must not stay open outside the pools.
      else this.#dismiss(caller);
      return this.#refuse(caller, lease, reply);
    }
    const previous = caller.stream;
    caller.stream = stream;
    if (previous !== undefined && previous !== stream) {
      previous.closeTunnels();
      previous.link.dismiss();
    }
    if (!hadPlace) {
      caller.placedAt = this.#now();
      caller.usedAt = caller.placedAt;
    }
    // A repeated report does not renew the lease, which could expire before the next tick.
    if (lease.phase === 'CONFIGURED') this.#options.registry.keepAlive(lease);
    if (lease.phase === 'PROVISIONING') this.#offer(caller, lease, !hadPlace && !this.#isReleased(caller));
    return { held: true, nextReportMs: reply.nextReportMs };
  }

  /** Keeps a node's position in line although its report was rate-limited. */
  postpone(boot: IdentifiedBoot, inMs: number): void {
    const caller = this.find(boot);
    if (caller !== undefined && caller.stream === undefined) this.#expect(caller, inMs);
  }

  /** @param cause LOST keeps the node's place for a moment, because a run may be waiting to resume */
  streamEnded(boot: IdentifiedBoot, stream: NodeStream, cause: 'CLOSED' | 'LOST'): void {
    stream.closeTunnels();
    const caller = this.find(boot);
    if (caller?.stream !== stream) return;
    caller.stream = undefined;
    caller.dueAt = this.#now() + (cause === 'LOST' ? reconnectMs : 0);
    if (cause === 'LOST') this.#metrics.streamLost();
    else this.#vacate(caller);
  }

  /** Opens a tunnel, or returns the reason why there is none. */
  openTunnel(target: Target, peer: TunnelPeer): Tunnel | TunnelRefusal {
    const caller = this.#callerOf(target);
    if (caller !== undefined) this.#want(caller);
    const stream = caller?.stream;
    if (caller === undefined || stream === undefined || stream.tunnels >= maxTunnelsPerStream) {
      const refusal = stream === undefined ? this.#whyNoStream(target, caller) : 'TUNNELS_LIMIT';
      this.#metrics.tunnelRefused(refusal);
      return refusal;
    }
    caller.usedAt = this.#now();
    this.#pool.setIdle(caller, false);
    if (this.#pool.has(caller)) {
      this.#progress.placedAt = Math.max(this.#progress.placedAt, caller.placedAt);
      this.#progress.at = caller.usedAt;
    }
    this.#metrics.tunnelOpened();
    const tunnel = stream.open(peer);
    const close = () => {
      tunnel.close();
      this.#updateIdle(caller);
    };
    return { send: tunnel.send, close };
  }

  /**
   * Holds a configured node's stream from its next check-in, and returns whether it can be called.
   *
   * @param silentMs the time since its last check-in at any instance
   */
  callIn(identity: Identity, silentMs: number): Presence {
    const caller = this.#callers.get(identity);
    if (caller === undefined) {
      // After a start, a node is unknown until its next check-in, which a burst can delay by another interval.
      const learningMs = lateBy(2 * this.#options.checkInIntervalMs) + reconnectBackoffMs;
      return this.#now() - this.#startedAt < Math.min(silentMs, learningMs) ? 'EXPECTED' : 'OVERDUE';
    }
    this.#want(caller);
    if (caller.stopping) return 'OVERDUE';
    if (caller.stream !== undefined) return 'CONNECTED';
    return this.#now() <= caller.dueAt ? 'EXPECTED' : 'OVERDUE';
  }

  /** True if the node would hold a stream if the pool had room. */
  lacksPlace(identity: Identity): boolean {
    return this.#callers.get(identity)?.lacksPlace ?? false;
  }

  /** The number of nodes that provisioners should call in at once. */
  get callInStreams(): number {
    const share = Math.ceil(this.#options.maxStreams * callInShare);
    return Math.max(share - this.#pool.busy - this.#pool.waiting, 0);
  }

  /** Lets a node's stream give way for `idleMs`. */
  release(target: Target, idleMs: number): void {
    const caller = this.#callerOf(target);
    if (caller === undefined) return;
    caller.idleUntil = this.#now() + idleMs;
    this.#updateIdle(caller);
  }

  /** Sends heartbeats, and frees the places of nodes that are gone. Call it about once a second. */
  tick(): void {
    const { registry } = this.#options;
    this.#pool.tick();
    const now = this.#now();
    for (const caller of this.#callers.values()) {
      if (now < caller.dormantUntil) continue;
      const lease = registry.leaseOf(caller.identity);
      const { stream } = caller;
      const isBusy = stream !== undefined && stream.tunnels > 0;
      // An upgrade outlasts the tombstone of the SHUTDOWN that announces it.
      const isFinishing = lease === undefined && isBusy && caller.stopping;
      if (!isFinishing && (lease === undefined || !isSameBoot(lease, caller))) {
        this.#forget(caller);
      } else if (stream !== undefined) {
        if (isBusy) caller.usedAt = this.#now();
        // A configured node reports rarely or not at all. Its heartbeats show that it is alive.
        if (lease?.phase === 'CONFIGURED' && !this.#onlyRepeats(caller)) registry.keepAlive(lease);
        this.#updateIdle(caller);
        stream.tick();
        if (lease?.phase === 'CONFIGURED' && !isBusy) this.#dismissIfUnwanted(caller, lease);
      } else if (this.#hasPlace(caller)) {
        if (now > caller.dueAt) this.#vacate(caller);
      } else if (lease?.phase === 'CONFIGURED') {
        caller.dormantUntil = now + dormantMs;
      }
    }
  }

  /** A configured node that holds no stream gets a spare place at its next report, so that a retry reaches it. */
  #want(caller: Caller): void {
    const lease = this.#options.registry.leaseOf(caller.identity);
    caller.idleUntil = 0;
    caller.wantedAt = this.#now();
    if (lease?.phase === 'CONFIGURED')
      caller.wantedUntil = this.#now() + lateBy(lease.reply.nextReportMs) + wantedMs;
  }

  #dismissIfUnwanted(caller: Caller, { lastSeen, reply }: Lease): void {
    if (caller.isRepeating && this.#options.clock.now() - lastSeen < reply.leaseMs) return;
    if (!this.#pool.has(caller) || this.#now() < caller.wantedUntil) return;
    this.#vacate(caller);
    this.#dismiss(caller);
  }

  #takePlace(caller: Caller, { phase }: Lease, keepOpen: boolean): boolean {
    caller.stopping = phase === 'GONE';
    // A node that is stopping needs its stream only to answer the question whether its last call took effect.
    if (phase === 'GONE') return this.#hasPlace(caller) || this.#pool.requestSpare(caller);
    if (phase === 'CONFIGURED') {
      const isKeptOpen = keepOpen && this.mayKeepOpen(caller) && this.#keptOpen.requestSpare(caller);
      if (!isKeptOpen && this.#now() < caller.wantedUntil) return this.#takeSparePlace(caller);
      if (!isKeptOpen && caller.isRepeating) return this.#takeRepeatPlace(caller);
      this.#pool.remove(caller);
      return isKeptOpen;
    }
    this.#keptOpen.remove(caller);
    return this.#isReleased(caller) ? this.#pool.requestSpare(caller) : this.#pool.request(caller);
  }

  /** A rollout can wait for another check-in, so its nodes give way to a renewal, unless their run has begun. */
  #takeSparePlace(caller: Caller): boolean {
    if (this.#pool.displace(caller, (other) => this.#isUnneeded(other))) return true;
    if (!caller.needsRenewal) return false;
    return this.#pool.displace(
      caller,
      ({ isConfigured, needsRenewal, usedAt, placedAt }) =>
        isConfigured && !needsRenewal && usedAt === placedAt,
    );
  }

  #takeRepeatPlace(caller: Caller): boolean {
    if (this.#pool.held >= this.#options.maxStreams * repeatShare) return this.#pool.has(caller);
    return this.#pool.requestSpare(caller);
  }

  /** True if the node has its place only for its repeats. They alone renew its lease, so the stream ends after them. */
  #onlyRepeats(caller: Caller): boolean {
    if (!caller.isRepeating || !this.#pool.has(caller)) return false;
    return this.#now() >= caller.wantedUntil && (caller.stream?.tunnels ?? 0) === 0;
  }

  #isUnneeded(caller: Caller): boolean {
    if (this.#isReleased(caller) || this.#onlyRepeats(caller)) return true;
    if (!caller.isConfigured) return false;
    return (
      this.#now() - Math.max(caller.wantedAt, caller.usedAt) > (caller.needsRenewal ? renewalMs : unneededMs)
    );
  }

  #refuse(caller: Caller, { phase }: Lease, reply: Reply): Admission {
    let { nextReportMs } = reply;
    if (phase === 'PROVISIONING') {
      this.#metrics.streamRefused('PROVISIONING');
      // A long wait means that the pool moves slowly, so frequent attempts would be wasted.
      const backoffMs = this.#pool.waitedMs(caller) / 10;
      const pacedMs = (this.#pool.waiting * 1000) / this.#options.attemptsPerSecond;
      const delayMs = Math.max(minRetryMs, backoffMs, pacedMs, caller.idleUntil - this.#now());
      nextReportMs = Math.min(nextReportMs, delayMs);
    }
    this.#expect(caller, nextReportMs);
    return { held: false, nextReportMs };
  }

  #expect(caller: Caller, inMs: number): void {
    caller.dueAt = this.#now() + lateBy(inMs);
    this.#pool.expect(caller, lateBy(inMs));
  }

  #offer(caller: Caller, lease: Lease, isNew: boolean): void {
    const type = caller.withheld ?? (isNew ? 'SIGHTED' : undefined);
    caller.withheld = undefined;
    if (type !== undefined) this.publish({ type, time: this.#options.clock.now(), node: nodeOf(lease) });
  }

  #whyNoStream({ identity, bootId }: Target, caller: Caller | undefined): TunnelRefusal {
    const lease = this.#options.registry.leaseOf(identity);
    if (lease === undefined) return 'NO_STREAM';
    if (caller === undefined) {
      // After a restart, discovery does not know which boot the holder replaced. A live holder is then evidence enough.
      const holder = this.find(lease);
      const isLive =
        holder?.stopping === false && (holder.stream !== undefined || this.#now() <= holder.dueAt);
      const isReplaced = bootId !== undefined && (isLive || lease.replaced?.bootId === bootId);
      return isReplaced ? 'NODE_REBOOTED' : 'NO_STREAM';
    }
    if (this.#hasPlace(caller)) return 'NODE_RECONNECTING';
    if (lease.phase !== 'PROVISIONING') return 'NODE_CLOSED';
    return this.#now() <= caller.dueAt ? 'NODE_WAITING' : 'NO_STREAM';
  }

  #updateIdle(caller: Caller): void {
    const cutoff = this.#now() - this.#options.idleTimeoutMs;
    // A node in a slow queue must not lose its turn, so the timeout applies only if it was passed over or nothing moves.
    const isQueued = caller.placedAt > this.#progress.placedAt && this.#progress.at >= cutoff;
    const isUnused = caller.isConfigured || this.#isReleased(caller) || (caller.usedAt < cutoff && !isQueued);
    this.#pool.setIdle(caller, isUnused && (caller.stream?.tunnels ?? 0) === 0);
  }

  #isReleased(caller: Caller): boolean {
    return caller.idleUntil > this.#now();
  }

  #hasPlace(caller: Caller): boolean {
    return this.#pool.has(caller) || this.#keptOpen.has(caller);
  }

  #callerOf({ identity, bootId }: Target): Caller | undefined {
    const caller = this.#callers.get(identity);
    return bootId === undefined || caller?.bootId === bootId ? caller : undefined;
  }

  /** Returns the state of the lease holder, and discards that of an earlier boot. */
  #callerFor(holder: IdentifiedBoot): Caller {
    const known = this.#callers.get(holder.identity);
    if (known !== undefined && isSameBoot(known, holder)) return known;
    if (known !== undefined) this.#forget(known);
    const caller = newCaller(holder, this.#nextReportDue(holder.identity));
    this.#callers.set(holder.identity, caller);
    return caller;
  }

  #forget(caller: Caller): void {
    this.#callers.delete(caller.identity);
    this.#vacate(caller);
    this.#dismiss(caller);
  }

  #vacate(caller: Caller): void {
    this.#pool.remove(caller);
    this.#keptOpen.remove(caller);
  }

  #dismiss(caller: Caller): void {
    const { stream } = caller;
    caller.stream = undefined;
    caller.dueAt = this.#nextReportDue(caller.identity);
    stream?.closeTunnels();
    stream?.link.dismiss();
  }

  #nextReportDue(identity: Identity): number {
    return this.#now() + lateBy(this.#options.registry.leaseOf(identity)?.reply.nextReportMs ?? 0);
  }

  #readings(): CallHomeReadings {
    let tunnels = 0;
    for (const { stream } of this.#callers.values()) tunnels += stream?.tunnels ?? 0;
    const streams = { PROVISIONING: this.#pool.held, KEEP_OPEN: this.#keptOpen.held };
    return { streams, waiting: this.#pool.waiting, tunnels };
  }

  #now(): number {
    return this.#options.clock.monotonic();
  }
}

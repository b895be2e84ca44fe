// The in-memory node registry. It processes announcements, leases each identity to one boot, and emits events.
// Each report takes O(1) time.

import type { Clock } from '../../../shared/async/clock.ts';
import type { AcknowledgedCheckIn } from '../../../shared/model/check-in.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { ProvisioningClaims } from '../../../shared/trust/provisioning-token.ts';
import type { Announcement, Outcome, Report } from '../model/announcement.ts';
import { type Boot, isSameBoot } from '../model/boot.ts';
import type { Node } from '../model/node.ts';
import type { NodeEvent } from '../model/node-event.ts';
import type { NameAccess, NameBinding } from './bindings.ts';
import { Bindings } from './bindings.ts';
import { certificateMismatch, claimOf } from './claim.ts';
import { ConflictResolver, type ConflictResolverOptions } from './conflict-resolver.ts';
import { Expiry } from './expiry.ts';
import { handOver, type Lease, newLease, refresh } from './lease.ts';
import { LeaseEvents } from './lease-events.ts';
import { LeaseTable } from './lease-table.ts';
import { NodeLimits, type NodeLimitsOptions } from './node-limits.ts';
import { ProvisionedNodes } from './provisioned.ts';
import type { SightingSlots } from './sighting-slots.ts';
import { type PreviousPhase, transition } from './transition.ts';

export interface RegistryOptions extends NodeLimitsOptions, Omit<ConflictResolverOptions, 'clock'> {
  readonly clock: Clock;
  readonly provisionedRetentionMs: number;
  readonly slots: SightingSlots;
  /** Receives each event, in order. */
  readonly emit: (event: NodeEvent) => void;
}

/** The result of the cheap checks that run before rate limiting and address resolution. */
export type PrecheckResult =
  /** The outcome is already decided, regardless of the report's address. */
  | Outcome
  /** An `urgent` report bypasses the rate limit, because its node is shutting down or its lease is about to expire. */
  | {
      readonly kind: 'NEW';
      readonly urgent: boolean;
      /** For a lease holder: the longest retry delay that still lets it renew the lease in time. */
      readonly maxRetryDelayMs?: number;
    };

/** The lifetime of a GONE tombstone. */
const tombstoneMs = 30_000;

/** A report counts as missed when it is half an interval late, and at least this late. */
const minReportGraceMs = 5_000;

export class Registry {
  readonly bindings: Bindings;
  readonly #clock: Clock;
  readonly #events: LeaseEvents;
  readonly #slots: SightingSlots;
  readonly #leases: LeaseTable;
  readonly #limits: NodeLimits;
  readonly #expiry: Expiry<Lease>;
  readonly #provisioned: ProvisionedNodes;
  readonly #conflicts: ConflictResolver;

  constructor(options: RegistryOptions) {
    const { clock, slots } = options;
    this.#clock = clock;
    this.#slots = slots;
    this.bindings = new Bindings(clock);
    this.#leases = new LeaseTable(slots);
    this.#limits = new NodeLimits(options, this.#leases);
    this.#expiry = new Expiry(clock);
    this.#provisioned = new ProvisionedNodes(clock, options.provisionedRetentionMs, options.maxNodes);
    this.#events = new LeaseEvents(clock, this.#provisioned, options.emit);
    this.#conflicts = new ConflictResolver(options, {
      lease: (identity) => this.#leases.get(identity),
      hasMissedReport: (lease) => this.#hasMissedReport(lease),
      takenOver: (newcomer, emitConflict) => this.#takenOver(newcomer, emitConflict),
      retained: (incumbent, newcomer, emitConflict) => this.#retained(incumbent, newcomer, emitConflict),
    });
  }

  /**
   * Checks a report's sequence number and the node limits, without changing any state.
   *
   * @param report includes its source key and the reply that it would get
   */
  precheck(report: Report & Pick<Announcement, 'origin' | 'reply'>): PrecheckResult {
    const lease = this.#leases.get(report.identity);
    const claimant = { source: 'REPORTED', ...report, address: lease?.address ?? '' } as const;
    const claim = claimOf(lease, claimant);
    const unlessFull = () =>
      this.#limits.refusal(lease, claimant) ?? ({ kind: 'NEW', urgent: false } as const);
    switch (claim.kind) {
      case 'REPEAT':
        return { kind: 'ACCEPTED', reply: claim.reply };
      case 'REFUSED':
        return claim;
      case 'HOLDER':
        return {
          kind: 'NEW',
          urgent: report.type === 'SHUTDOWN' || this.#expiresSoon(claim.lease),
          // Nodes add up to 100% jitter to a retry delay.
          maxRetryDelayMs: Math.floor(this.#expiry.remaining(claim.lease) / 3),
        };
      case 'CONTEST':
        return this.#conflicts.checkSequence(report.identity, claimant) ?? unlessFull();
      case 'FREE':
        return unlessFull();
      case 'IMPOSTOR':
      case 'IGNORED':
        return { kind: 'NEW', urgent: false };
    }
  }

  /** Processes an announcement from a report or a probe response. */
  submit(announcement: Announcement): Outcome {
    const unwanted = this.bindings.refusalOf(announcement);
    if (unwanted !== undefined) return unwanted;
    const lease = this.#leases.get(announcement.identity);
    const claim = claimOf(lease, announcement);
    switch (claim.kind) {
      case 'REPEAT':
        return { kind: 'ACCEPTED', reply: claim.reply };
      case 'REFUSED':
        return claim;
      case 'FREE': {
        const refusal = this.#limits.refusal(lease, announcement);
        if (refusal !== undefined) return refusal;
        this.#assign(announcement);
        break;
      }
      case 'CONTEST': {
        const refusal = this.#limits.refusal(lease, announcement);
        if (refusal !== undefined) return refusal;
        this.#conflicts.challenge(claim.lease, announcement);
        break;
      }
      case 'HOLDER':
        this.#renew(claim.lease, announcement);
        break;
      case 'IMPOSTOR':
        if (this.#limits.refusal(lease, announcement) === undefined) {
          this.#conflicts.challenge(claim.lease, announcement);
        }
        return certificateMismatch;
      case 'IGNORED':
        if (claim.lease.phase !== 'GONE') this.#conflicts.withdraw(claim.lease, announcement);
        break;
    }
    return { kind: 'ACCEPTED', reply: announcement.reply };
  }

  /** Removes a probed node's lease after a probe found that its agent is no longer in provisioning mode. */
  removeProbedLease(identity: Identity, boot: Boot, address: string): void {
    const lease = this.#leases.get(identity);
    if (lease?.source !== 'PROBED' || lease.phase !== 'PROVISIONING' || lease.address !== address) return;
    this.#remove(lease, isSameBoot(lease, boot) ? 'SHUTDOWN' : 'EXPIRED');
  }

  leaseOf(identity: Identity): Lease | undefined {
    return this.#leases.get(identity);
  }

  /** Renews a lease without a report, because the node has shown in another way that it is alive. */
  keepAlive(lease: Lease): void {
    this.#expiry.extend(lease, lease.reply.leaseMs);
  }

  /** Handles a keepalive, which a boot sends on its stream in place of a report that has no news. */
  receiveKeepalive(boot: Boot & { readonly identity: Identity }): void {
    const lease = this.#leases.get(boot.identity);
    if (lease === undefined || lease.phase === 'GONE' || !isSameBoot(lease, boot)) return;
    lease.lastSeen = this.#clock.now();
    this.keepAlive(lease);
  }

  /** Notes that a provisioner has stored a check-in, unless the node has reported a change since. */
  acknowledge({ identity, bootId, sequence }: AcknowledgedCheckIn): void {
    const lease = this.#leases.get(identity);
    if (lease?.bootId === bootId && lease.unacknowledgedSequence === sequence)
      lease.unacknowledgedSequence = undefined;
  }

  /** Stores a binding, and evicts the lease and the retained event that contradict it. */
  bind(binding: NameBinding): void {
    const { identity } = binding;
    const retained = this.#provisioned.get(identity)?.provisionedEvent.node;
    const wasBound = retained !== undefined && this.bindings.accessOf(retained) === 'BOUND';
    this.bindings.set(binding);
    if (retained !== undefined && !mayStay(this.bindings.accessOf(retained), { ...retained, wasBound }))
      this.#provisioned.delete(identity);
    const lease = this.#leases.get(identity);
    if (lease !== undefined && this.#review(lease) !== 'REMOVED' && binding.announce)
      this.#events.repeat(lease);
  }

  /**
   * Removes the leases whose binding or token is no longer valid. Otherwise their holders could keep them by
   * answering probes. Takes O(n) time.
   */
  removeWithdrawn(isWithdrawn: (token: ProvisioningClaims | undefined) => boolean): void {
    // Most leases share a token with the one before them.
    let valid: ProvisioningClaims | undefined;
    const now = this.#clock.monotonic();
    for (const lease of this.#leases.all()) {
      if (now < lease.boundUntil) continue;
      const { token } = lease;
      if (this.#review(lease) !== 'OPEN') continue;
      // Without a token, the lease rested on a binding that is now gone, or belongs to a static target.
      if (token === undefined ? !lease.wasBound || lease.source === 'PROBED' : token === valid) continue;
      if (isWithdrawn(token)) this.#remove(lease, 'EXPIRED');
      else valid = token;
    }
  }

  /** Sights the live nodes in one slot and returns their number. */
  sightSlot(index: number): number {
    let sighted = 0;
    for (const lease of this.#slots.members(index)) {
      this.sight(lease);
      sighted++;
    }
    return sighted;
  }

  /** Emits SIGHTED for a live node. */
  sight(lease: Lease): void {
    this.#events.emit('SIGHTED', lease);
  }

  /** The nodes in provisioning mode. Safe to iterate while the registry changes. */
  live(): Iterable<Lease> {
    return this.#leases.live();
  }

  /** The recent PROVISIONED events. Safe to iterate while the registry changes. */
  provisionedEvents(): Iterable<NodeEvent> {
    return this.#provisioned.provisionedEvents();
  }

  /** Expires leases and resumes conflict resolution. Call it about once a second. */
  tick(pauseExpiry = false): void {
    this.#expiry.tick((lease) => this.#remove(lease, 'EXPIRED'), pauseExpiry);
    this.#conflicts.tick();
  }

  /** The number of nodes in provisioning mode. */
  get liveCount(): number {
    return this.#leases.count('PROVISIONING');
  }

  /** The number of configured nodes that still hold a lease. */
  get configuredCount(): number {
    return this.#leases.count('CONFIGURED');
  }

  /** The number of nodes whose check-ins are routine. */
  get checkingIn(): number {
    return this.#leases.checkingIn;
  }

  /** The number of other nodes that send reports. */
  get reporting(): number {
    return this.#leases.reporting;
  }

  /** Removes the lease if the name's binding no longer allows it. */
  #review(lease: Lease): NameAccess | 'REMOVED' {
    const access = this.bindings.accessOf(lease);
    if (access === 'BOUND') lease.wasBound = true;
    lease.boundUntil = access === 'BOUND' ? this.bindings.expiryOf(lease.identity) : 0;
    if (mayStay(access, lease)) return access;
    this.#remove(lease, 'EXPIRED');
    return 'REMOVED';
  }

  #takenOver(newcomer: Announcement, emitConflict: boolean): void {
    const incumbent = this.#leases.get(newcomer.identity);
    if (emitConflict && incumbent !== undefined) this.#events.conflict(incumbent, newcomer);
    this.#assign(newcomer);
  }

  #retained(incumbent: Lease, newcomer: Announcement, emitConflict: boolean): void {
    incumbent.lastSeen = this.#clock.now();
    this.#expiry.extend(incumbent, incumbent.reply.leaseMs);
    if (emitConflict) this.#events.conflict(incumbent, newcomer);
  }

  /** Creates the identity's lease, or transfers it, for the announcing boot. */
  #assign(to: Announcement): void {
    const access = this.bindings.accessOf(to);
    // The name may have been bound while the newcomer waited for a probe.
    if (access !== 'BOUND' && access !== 'OPEN') return;
    const now = this.#clock.now();
    let lease = this.#leases.get(to.identity);
    const next = transition(this.#previousPhase(lease, to), to.type);
    const { phase } = next;
    const event = hasMoved(lease, to) && phase === 'PROVISIONING' ? 'SIGHTED' : next.event;
    if (lease === undefined) {
      // A SHUTDOWN from an unknown boot may not come from the real node. Store a tombstone to reject the boot's
      // delayed reports, but emit no event.
      if (phase === 'GONE' && !this.#limits.canAddTombstone) return;
      lease = newLease(to, phase, now);
      this.#leases.add(lease);
      if (phase === 'GONE') {
        this.#expiry.schedule(lease, tombstoneMs);
        return;
      }
    } else {
      const held = lease;
      this.#leases.change(held, () => handOver(held, to, phase, now));
    }
    lease.wasBound = access === 'BOUND';
    this.#expiry.schedule(lease, phase === 'GONE' ? tombstoneMs : to.reply.leaseMs);
    this.#events.report(lease, to, event);
  }

  #previousPhase(lease: Lease | undefined, to: Announcement): PreviousPhase {
    if (lease !== undefined && isSameBoot(lease, to)) return lease.phase;
    const provisionedNode = this.#provisioned.get(to.identity)?.provisionedEvent.node;
    return provisionedNode !== undefined && isSameBoot(provisionedNode, to) ? 'CONFIGURED' : 'NEW';
  }

  /** Processes an announcement from the lease holder. */
  #renew(lease: Lease, from: Announcement): void {
    const { phase, event } = transition(lease.phase, from.type);
    const wasProbed = lease.source === 'PROBED';
    this.#leases.change(lease, () => {
      refresh(lease, from, this.#clock.now());
      lease.phase = phase;
      lease.reservedAddress = phase === 'GONE' ? lease.address : '';
    });
    if (phase === 'GONE') this.#expiry.schedule(lease, tombstoneMs);
    else if (wasProbed || from.source === 'PROBED') this.#expiry.extend(lease, lease.reply.leaseMs);
    else this.#expiry.schedule(lease, lease.reply.leaseMs);
    this.#events.report(lease, from, event);
  }

  #remove(lease: Lease, why: 'SHUTDOWN' | 'EXPIRED'): void {
    this.#expiry.cancel(lease);
    this.#leases.remove(lease);
    if (lease.phase === 'PROVISIONING') this.#events.emit(why, lease);
  }

  /** Uses the lease's own time, which stops while discovery is stalled or overloaded. */
  #hasMissedReport(lease: Lease): boolean {
    const { leaseMs, nextReportMs } = lease.reply;
    const silentMs = leaseMs - this.#expiry.remaining(lease);
    return silentMs > nextReportMs + Math.max(nextReportMs / 2, minReportGraceMs);
  }

  /** A lease covers three report intervals. Returns true if two have passed without a report. */
  #expiresSoon(lease: Lease): boolean {
    return this.#expiry.remaining(lease) < lease.reply.leaseMs / 3;
  }
}

/**
 * An enrolled node may have no valid token, so it must report again if its name is freed. A node that was refused
 * before it was enrolled stays, because its removal would end its backoff.
 */
function mayStay(
  access: NameAccess,
  { wasBound, enrolled }: Pick<Node, 'enrolled'> & { readonly wasBound: boolean },
): boolean {
  return access === 'BOUND' || (access === 'OPEN' && !(wasBound && enrolled));
}

/** A live boot that changes address needs a SIGHTED event, even if its report would otherwise emit none. */
function hasMoved(lease: Lease | undefined, to: Announcement): boolean {
  return lease?.phase === 'PROVISIONING' && isSameBoot(lease, to);
}

// Resolves competing claims to an identity by probing the incumbent (the lease holder). The newcomer gets its
// reply at once, and its report is kept until the probe ends. Each identity has at most one probe in flight and a
// cooldown between probes, so that machines that share a name cannot cause a probe storm.
//
// A contest is PROBING during a probe, WAITING if a claim must wait for the cooldown, and otherwise IDLE. For example,
// a second machine boots as web-1. If the first one answers the probe, it keeps the lease, and the conflict is
// reported. If it stays silent, the newcomer gets the lease.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Semaphore } from '../../../shared/async/semaphore.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { Announcement, Outcome } from '../model/announcement.ts';
import { isSameBoot } from '../model/boot.ts';
import type { Prober } from '../model/prober.ts';
import { type Claimant, isReservedElsewhere, sequenceClaim } from './claim.ts';
import type { Lease } from './lease.ts';
import { Newcomers } from './newcomers.ts';

/** The registry operations that the resolver needs. */
export interface ConflictHandler {
  /** Returns the identity's current lease. */
  lease(identity: Identity): Lease | undefined;
  /** Returns true if the holder's next report is overdue. */
  hasMissedReport(lease: Lease): boolean;
  /**
   * The incumbent is gone or did not respond, so the newcomer gets the lease. `emitConflict` is true if the
   * newcomer had earlier lost the lease to the incumbent (both are alive) and has had no recent CONFLICT event.
   */
  takenOver(newcomer: Announcement, emitConflict: boolean): void;
  /** The incumbent responded. `emitConflict` is true if the newcomer has had no recent CONFLICT event. */
  retained(incumbent: Lease, newcomer: Announcement, emitConflict: boolean): void;
}

export interface ConflictResolverOptions {
  readonly clock: Clock;
  readonly prober: Prober;
  readonly limiter: Semaphore;
  readonly signal: AbortSignal;
  /** The minimum time between CONFLICT events for one newcomer. */
  readonly conflictIntervalMs: number;
  /** Called when a newcomer at another address takes the lease from an unresponsive incumbent. */
  readonly onTakeover?: (incumbent: Lease, newcomer: Announcement) => void;
}

/** The delay before the next probe, by the result of the last one. */
const cooldownMs = { RETAINED: 5000, SILENT: 1000 } as const;

interface Contest {
  readonly identity: Identity;
  /** The announcement that gets the lease if the incumbent does not respond. */
  candidate: Announcement | undefined;
  state: 'IDLE' | 'WAITING' | 'PROBING';
  /** The end of the cooldown, in monotonic milliseconds. */
  notBefore: number;
  /** The incumbent's sequence number at the first of its consecutive failed probes. */
  silentAt: bigint | undefined;
  readonly newcomers: Newcomers;
}

export class ConflictResolver {
  readonly #options: ConflictResolverOptions;
  readonly #handler: ConflictHandler;
  readonly #contests = new Map<Identity, Contest>();
  /** Contests that are waiting for their cooldown to end. */
  readonly #waiting = new Set<Contest>();
  #purgeAt: number;

  constructor(options: ConflictResolverOptions, handler: ConflictHandler) {
    this.#options = options;
    this.#handler = handler;
    this.#purgeAt = options.clock.monotonic() + options.conflictIntervalMs;
  }

  /** Returns the outcome for a newcomer's repeated or out-of-order report, or undefined if the report is new. */
  checkSequence(identity: Identity, claimant: Claimant): Outcome | undefined {
    const last = this.#contests.get(identity)?.newcomers.last(claimant);
    if (last?.source !== 'REPORTED') return undefined;
    const claim = sequenceClaim(last, claimant);
    return claim?.kind === 'REPEAT' ? { kind: 'ACCEPTED', reply: claim.reply } : claim;
  }

  /** Records a claim to an identity that another boot or address holds, and schedules a probe of the incumbent. */
  challenge(lease: Lease, newcomer: Announcement): void {
    const contest = this.#contestOf(lease.identity);
    contest.newcomers.remember(newcomer);
    contest.candidate = preferred(lease, contest.candidate, newcomer);
    if (contest.state !== 'IDLE') return;
    if (this.#options.clock.monotonic() >= contest.notBefore) {
      this.#probe(contest, lease);
    } else {
      contest.state = 'WAITING';
      this.#waiting.add(contest);
    }
  }

  /**
   * Handles a SHUTDOWN from a claimant that does not hold the lease. A known newcomer loses its candidacy. An
   * unknown one triggers a probe, because it may be impersonating a node that is still running.
   */
  withdraw(lease: Lease, newcomer: Announcement): void {
    const contest = this.#contests.get(lease.identity);
    if (contest?.newcomers.last(newcomer) !== undefined) {
      const { candidate } = contest;
      if (candidate !== undefined && isSameBoot(candidate, newcomer)) contest.candidate = undefined;
    } else if (lease.replaced === undefined || !isSameBoot(lease.replaced, newcomer)) {
      this.challenge(lease, newcomer);
    }
  }

  /** Resumes contests whose cooldown has ended. Call it about once a second. */
  tick(): void {
    const now = this.#options.clock.monotonic();
    for (const contest of this.#waiting) {
      if (contest.notBefore > now) continue;
      this.#waiting.delete(contest);
      contest.state = 'IDLE';
      this.#decide(contest);
    }
    if (now >= this.#purgeAt) this.#purge(now);
  }

  /** The number of recently contested identities. */
  get size(): number {
    return this.#contests.size;
  }

  /** Gives the lease to the candidate if it is free. Otherwise probes the incumbent, if there is one. */
  #decide(contest: Contest): void {
    const { candidate } = contest;
    if (candidate === undefined) return;
    const lease = this.#handler.lease(contest.identity);
    if (lease === undefined) this.#win(contest, candidate, lease);
    else if (lease.phase === 'GONE' && !isReservedElsewhere(lease, candidate))
      this.#win(contest, candidate, lease);
    else if (lease.phase !== 'GONE' && !holds(lease, candidate)) this.#probe(contest, lease);
    else contest.candidate = undefined;
  }

  /** Pins the lease's certificate: an agent at that address with a different certificate is not the incumbent. */
  #probe(contest: Contest, lease: Lease): void {
    const { prober, limiter, signal } = this.#options;
    const { bootId, address, certificateSha256 } = lease;
    const probed = { bootId, address, certificateSha256 };
    const hasSuccessor = isSuccessor(lease, contest.candidate);
    contest.state = 'PROBING';
    // The signal is not passed to the semaphore: adding a listener is O(n), and all probes share one signal.
    const answers = limiter.use(() => {
      signal.throwIfAborted();
      return prober.identify(address, certificateSha256, signal, {
        identity: contest.identity,
        bootId,
        hasSuccessor,
      });
    });
    answers.then(
      (result) => {
        const responded =
          result.kind === 'ANSWERED' && result.identity === contest.identity && isSameBoot(result, probed);
        this.#onProbeResult(contest, probed, responded);
      },
      () => this.#onProbeResult(contest, probed, true),
    );
  }

  #onProbeResult(contest: Contest, probed: Holder, answered: boolean): void {
    contest.state = 'IDLE';
    const { candidate, silentAt } = contest;
    contest.silentAt = undefined;
    const lease = this.#handler.lease(contest.identity);
    const isProtected = lease !== undefined && candidate !== undefined && this.#isProtected(lease, candidate);
    // A report that arrived between two failed probes shows that the incumbent is alive.
    const responded = answered || (isProtected && silentAt !== undefined && lease.sequence > silentAt);
    contest.notBefore =
      this.#options.clock.monotonic() + (responded ? cooldownMs.RETAINED : cooldownMs.SILENT);
    if (candidate === undefined || this.#options.signal.aborted) return;
    if (lease === undefined || lease.phase === 'GONE' || !holds(lease, probed)) {
      this.#decide(contest);
    } else if (responded) {
      contest.candidate = undefined;
      this.#handler.retained(
        lease,
        candidate,
        !isSameNode(lease, candidate) && this.#allowConflictEvent(contest, candidate),
      );
    } else if (isProtected && candidate.type !== 'SHUTDOWN') {
      contest.silentAt = lease.sequence;
      contest.state = 'WAITING';
      this.#waiting.add(contest);
    } else {
      const moves = candidate.type !== 'SHUTDOWN' && candidate.address !== probed.address;
      if (moves) this.#options.onTakeover?.(lease, candidate);
      this.#win(contest, candidate, lease);
    }
  }

  /**
   * One failed probe may only be a stall, so the incumbent keeps its lease until it has also missed a report. A
   * reboot at its address, and a move with its key, need no such wait. Nodes that call home share addresses.
   */
  #isProtected(lease: Lease, candidate: Announcement): boolean {
    const isReboot = candidate.address === lease.address && !isCallHome(lease.address);
    if (isReboot || isSameBoot(lease, candidate) || isSuccessor(lease, candidate)) return false;
    return !this.#handler.hasMissedReport(lease);
  }

  #win(contest: Contest, candidate: Announcement, lease: Lease | undefined): void {
    contest.silentAt = undefined;
    contest.candidate = undefined;
    if (candidate.type === 'SHUTDOWN') return;
    const replaced = lease?.phase === 'GONE' ? undefined : lease?.replaced;
    const returns = replaced !== undefined && isSameBoot(replaced, candidate);
    this.#handler.takenOver(candidate, returns && this.#allowConflictEvent(contest, candidate));
  }

  #allowConflictEvent({ newcomers }: Contest, candidate: Announcement): boolean {
    const { clock, conflictIntervalMs } = this.#options;
    return newcomers.allowConflictEvent(candidate, clock.monotonic(), conflictIntervalMs);
  }

  #contestOf(identity: Identity): Contest {
    return this.#contests.getOrInsertComputed(identity, () => ({
      identity,
      candidate: undefined,
      state: 'IDLE',
      notBefore: 0,
      silentAt: undefined,
      newcomers: new Newcomers(),
    }));
  }

  /** Removes contests that have been idle for two conflict intervals. */
  #purge(now: number): void {
    const { conflictIntervalMs } = this.#options;
    this.#purgeAt = now + conflictIntervalMs;
    for (const contest of this.#contests.values()) {
      if (contest.state === 'IDLE' && contest.notBefore + 2 * conflictIntervalMs < now) {
        this.#contests.delete(contest.identity);
      }
    }
  }
}

type Holder = Pick<Lease, 'bootId' | 'certificateSha256' | 'address'>;

/**
 * Detects one node with two addresses: it is listed as two targets, or reports from one address and is probed at
 * another.
 */
function isSameNode(lease: Lease, candidate: Announcement): boolean {
  return candidate.source === 'PROBED' && isSameBoot(candidate, lease);
}

/** The next report of a configured node may be minutes away, which a boot with the same node key must not wait for. */
function isSuccessor({ phase, nodeKey }: Lease, candidate: Announcement | undefined): boolean {
  return phase === 'CONFIGURED' && nodeKey !== undefined && nodeKey === candidate?.nodeKey;
}

function holds(lease: Lease, candidate: Holder): boolean {
  return isSameBoot(lease, candidate) && lease.address === candidate.address;
}

/**
 * Prefers the latest announcement unless the previous one has a higher priority. Otherwise an impostor that
 * reports constantly would take the identity whenever the real node reboots.
 */
function preferred(lease: Lease, previous: Announcement | undefined, latest: Announcement): Announcement {
  if (previous === undefined || priority(lease, latest) >= priority(lease, previous))
    return merged(previous, latest);
  return previous;
}

/** Higher wins. */
function priority(lease: Lease, candidate: Announcement): number {
  // A boot that is shutting down does not need the lease.
  if (candidate.type === 'SHUTDOWN') return 0;
  // The incumbent's next boot has the same address.
  if (candidate.address === lease.address) return 3;
  // The candidate has the incumbent's key, so the incumbent has moved.
  if (candidate.certificateSha256 !== '' && isSameBoot(candidate, lease)) return 2;
  return 1;
}

/** Keeps the earlier report's event, such as STARTUP, when an ALIVE from the same boot follows it. */
function merged(previous: Announcement | undefined, latest: Announcement): Announcement {
  if (previous === undefined || !isSameBoot(previous, latest) || latest.type !== 'ALIVE') return latest;
  const { type, eventId, runId, configurationDigest, serviceProblems } = previous;
  return { ...latest, type, eventId, runId, configurationDigest, serviceProblems };
}

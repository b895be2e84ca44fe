// Detects the findings about which machine uses a node's name, and whether it is still there.

import { displayAddress } from '../../../../shared/model/route.ts';
import { keylessAdvice } from '../../../../shared/refusals/advice.ts';
import { runningClone } from '../../model/node-condition.ts';
import { isWithin } from '../../model/node-past.ts';
import { checkInResolutionMs, type NodeRecord } from '../../model/node-record.ts';
import { isNotSeenSinceRestore } from '../../model/restored.ts';
import type { Detected, NameClaim, Occurrence, SiteState, Subject } from './subject.ts';

/** Exceeds the check-in interval of 500,000 nodes, which is 83 minutes. */
const maxSilenceMs = 2 * 3_600_000;
/** A refused machine tries again at least once a minute. */
export const claimTtlMs = 3 * 60_000;
const conflictTtlMs = 2 * 3_600_000;
/** Allows for the jitter of a check-in, and for a restart of the agent. */
const lateCheckIn = { share: 1.25, graceMs: 10_000 };

export function notCheckingIn(subject: Subject): Detected {
  const { checkIn } = subject.record;
  if (checkIn === undefined || subject.now - checkIn.at <= maxSilenceMs) return undefined;
  const origin = notSeenSinceRestore(subject) && 'NOT_SEEN_SINCE_RESTORE';
  return { cause: 'has stopped checking in', since: checkIn.at, origin };
}

export function notSeenSinceRestore({ record, site: { logId } }: Subject): Detected {
  if (logId === undefined || !isNotSeenSinceRestore(record, logId)) return undefined;
  return {
    cause: 'has not checked in since a restore or a failover, so its record may lack a later failure',
  };
}

export function cloneRunning({ record, now }: Subject): Detected {
  const clone = runningClone(record, now);
  if (clone === undefined) return undefined;
  const machines = `${displayAddress(clone.address)} held its name, and ${displayAddress(clone.newcomerAddress)} claimed it`;
  return { cause: `has a clone: ${machines}` };
}

export function replacementPending({ record, site, now }: Subject): Detected {
  const claim = replacementOf(record, site, now);
  if (claim === undefined) return undefined;
  return {
    cause: `has stopped checking in, and ${describeClaimant(claim)} claims its name, so it may have been reinstalled`,
    since: claim.firstAt,
    ...claimAdvice(claim),
  };
}

export function nameClaimed({ record, site, now }: Subject): Detected {
  const claim = claimOf(record, site, now);
  if (claim === undefined || replacementOf(record, site, now) !== undefined) return undefined;
  const found = { since: claim.firstAt, ...claimAdvice(claim) };
  const claimed = `has a name that ${describeClaimant(claim)} claims`;
  if ((record.checkIn?.at ?? 0) > claim.firstAt)
    return { ...found, cause: `${claimed}, but still checks in` };
  return {
    ...found,
    cause: `${claimed}. Its next check-in shows whether it was replaced`,
    health: 'WAITING',
  };
}

/** Returns the claim on a confirmed node that has missed a check-in. Anyone can claim a name, so a claim alone proves nothing. */
export function replacementOf(record: NodeRecord, site: SiteState, now: number): NameClaim | undefined {
  const claim = claimOf(record, site, now);
  if (claim === undefined || record.state !== 'CONFIRMED' || record.checkIn === undefined) return undefined;
  const { at, intervalMs = maxSilenceMs } = record.checkIn;
  const dueAt = at + checkInResolutionMs + intervalMs * lateCheckIn.share + lateCheckIn.graceMs;
  return now > dueAt ? claim : undefined;
}

/** A refusal from before the node's current state may be that of the machine that has since been approved. */
function claimOf(record: NodeRecord, site: SiteState, now: number): NameClaim | undefined {
  const claim = site.claims.get(record.identity);
  if (claim === undefined || record.retiredAt !== undefined || !isWithin(claimTtlMs, claim.lastAt, now))
    return undefined;
  return claim.lastAt > Math.max(record.stateSince, record.confirmed?.at ?? 0) ? claim : undefined;
}

function describeClaimant({ source, nodeKey }: NameClaim): string {
  return `another machine at ${source}${nodeKey === undefined ? '' : ` with the node key ${nodeKey}`}`;
}

function claimAdvice({ nodeKey }: NameClaim): Pick<Occurrence, 'nodeKey' | 'advice'> {
  return nodeKey === undefined ? { advice: keylessAdvice } : { nodeKey };
}

/** Describes a recent conflict over the name of a node that is not confirmed, and so cannot have CLONE_RUNNING. */
export function describeConflict({ record: { state, conflict }, now }: Subject): string | undefined {
  if (state === 'CONFIRMED' || conflict === undefined || !isWithin(conflictTtlMs, conflict.at, now))
    return undefined;
  const machines = `${displayAddress(conflict.address)} and ${displayAddress(conflict.newcomerAddress)}`;
  return `Two machines report this identity: ${machines}. The first keeps it while it responds.`;
}

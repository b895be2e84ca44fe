// Pure functions that decide a host's next state, and its backoff, from the outcome of its run.

import { backoffMs } from '../../../../shared/async/backoff.ts';
import type { Random } from '../../../../shared/async/random.ts';
import { deferrals } from '../../../../shared/model/causes.ts';
import { loopThreshold } from '../../model/node-past.ts';
import { maxDeferralMs, type Outcome } from '../../model/outcome.ts';

/** Returns the effect of an outcome on the node's streak of consecutive failures. */
export function streakEffect(outcome: Outcome): 'ADDS' | 'ENDS' | 'KEEPS' {
  switch (outcome.kind) {
    case 'PROVISIONED':
    case 'UPGRADED':
    case 'SHUT_DOWN':
      return 'ENDS';
    case 'DEFERRED': {
      const { deferredBy } = deferrals[outcome.cause];
      if (deferredBy === 'SIGNER' || deferredBy === 'DOWNLOAD') return 'KEEPS';
      // Otherwise a node that always claims to be shutting down would be run at every sighting.
      return deferredBy === 'NODE' ? 'ADDS' : 'ENDS';
    }
    case 'FAILED':
    case 'REFUSED':
    case 'UPGRADE_FAILED':
      return 'ADDS';
    case 'SUPERSEDED':
      // Otherwise a node that reports a new boot during every run would be retried without backoff.
      return outcome.by === 'BOOT' ? 'ADDS' : 'KEEPS';
    case 'SKIPPED_STALE':
    case 'CANCELLED':
      return 'KEEPS';
  }
}

/** A host's state after a run. `ms` is how long that state lasts. */
export type NextState =
  | { readonly state: 'RELEASED' }
  | { readonly state: 'HELD'; readonly ms: number }
  | { readonly state: 'BACKING_OFF'; readonly ms: number }
  | { readonly state: 'QUEUED'; readonly at: 'HEAD' | 'TAIL' };

export interface DispositionPolicy {
  readonly holdMs: number;
  readonly backoffMaxMs: number;
  /** The interval at which live nodes are sighted. */
  readonly intervalMs: number;
}

/** The node's recent history, including the run that has just ended. */
export interface FailureHistory {
  readonly failuresInRow: number;
  /** Actual or prevented returns to provisioning mode within the loop window. */
  readonly loopCount: number;
  /** True if the host's pinned certificate is from the boot that was run. Reaching a new boot needs a sighting. */
  readonly outdated: boolean;
}

/** A host is released without backoff for up to this many consecutive failures. */
const maxFailuresWithoutBackoff = 2;
const fenceHoldMs = 60_000;
const upgradeHoldMs = 60_000;

/** Returns the next state of a host whose run ended with `outcome`. */
export function afterRun(
  outcome: Outcome,
  history: FailureHistory,
  policy: DispositionPolicy,
  random: Random,
): NextState {
  switch (outcome.kind) {
    case 'PROVISIONED':
    case 'SHUT_DOWN':
      return { state: 'HELD', ms: policy.holdMs };
    case 'DEFERRED': {
      const requestedMs = Math.min(outcome.retryAfterMs ?? 0, maxDeferralMs);
      const backoffState =
        outcome.cause === 'NODE_DEFERRED' ? backoffAfterFailures(history, policy, random) : undefined;
      const ms = Math.max(requestedMs, backoffState?.ms ?? 0);
      return ms > 0 ? { state: 'BACKING_OFF', ms } : { state: 'RELEASED' };
    }
    case 'REFUSED':
      return {
        state: 'BACKING_OFF',
        ms: outcome.retryAfterMs || backoff(history.failuresInRow, policy, random),
      };
    case 'FAILED':
      return backoffAfterFailures(history, policy, random) ?? { state: 'RELEASED' };
    case 'UPGRADE_FAILED':
      return history.failuresInRow < 2
        ? { state: 'HELD', ms: upgradeHoldMs }
        : (backoffAfterFailures(history, policy, random) ?? { state: 'RELEASED' });
    case 'UPGRADED':
    case 'SKIPPED_STALE':
      return { state: 'RELEASED' };
    case 'SUPERSEDED':
      if (outcome.by === 'FENCE') return { state: 'HELD', ms: fenceHoldMs };
      return backoffAfterFailures(history, policy, random) ?? afterNewBoot(history);
    case 'CANCELLED':
      switch (outcome.cause) {
        case 'PAUSED':
        case 'HANDOVER':
        case 'NO_LEASE':
          return { state: 'QUEUED', at: 'HEAD' };
        case 'BREAKER':
          // A failed probe goes to the tail so that the next probe uses another host.
          return { state: 'QUEUED', at: outcome.probe === true ? 'TAIL' : 'HEAD' };
        case 'RELEASED':
        case 'STOPPING':
          return { state: 'RELEASED' };
      }
  }
}

/** An outdated host is released, because another run before the next sighting would fail the same way. */
function afterNewBoot({ outdated }: FailureHistory): NextState {
  return outdated ? { state: 'RELEASED' } : { state: 'QUEUED', at: 'TAIL' };
}

/**
 * Returns undefined for the first two consecutive failures. After that, returns a backoff of interval × 2ⁿ with
 * jitter, capped at `backoffMaxMs`, with n = failures − 2. A provisioning loop backs off the same way from its third
 * return.
 */
function backoffAfterFailures(
  history: FailureHistory,
  policy: DispositionPolicy,
  random: Random,
): Extract<NextState, { state: 'BACKING_OFF' }> | undefined {
  const n = Math.max(
    history.failuresInRow - maxFailuresWithoutBackoff,
    history.loopCount - loopThreshold + 1,
  );
  return n <= 0 ? undefined : { state: 'BACKING_OFF', ms: backoff(n, policy, random) };
}

/** Returns the backoff in milliseconds for a node with `loopCount` returns within the loop window. */
export function loopBackoffMs(loopCount: number, policy: DispositionPolicy, random: Random): number {
  return backoff(loopCount - loopThreshold + 1, policy, random);
}

/** Returns the backoff in milliseconds after the nth consecutive activation failure: about 2ⁿ⁻¹ intervals. */
export function activationBackoffMs(n: number, policy: DispositionPolicy, random: Random): number {
  return backoffMs(n, { initialMs: policy.intervalMs, maxMs: policy.backoffMaxMs }, random);
}

function backoff(n: number, policy: DispositionPolicy, random: Random): number {
  return backoffMs(n, { initialMs: 2 * policy.intervalMs, maxMs: policy.backoffMaxMs }, random);
}

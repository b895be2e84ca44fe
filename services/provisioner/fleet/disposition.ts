// What follows the end of a run (design, section 5): the table of outcomes as data, and the one function
// that reads it. Whoever asks carries it out.

import { backoffMs } from '../../../shared/async/backoff.js';
import type { Random } from '../../../shared/async/random.js';
import { maxDeferralMs, type Outcome } from '../model/outcome.js';
import { loopThreshold } from './counters.js';

/** @returns what an outcome does to the row of failures of its node: adds to it, ends it, or leaves it as it is */
export function streakEffect(outcome: Outcome): 'ADDS' | 'ENDS' | 'KEEPS' {
  switch (outcome.kind) {
    case 'PROVISIONED':
    case 'UPGRADED':
    case 'SHUT_DOWN':
      return 'ENDS';
    case 'DEFERRED':
      // A node that is about to stop for ever would be run once a sighting, for ever.
      return outcome.by === 'NODE' ? 'ADDS' : 'ENDS';
    case 'FAILED':
    case 'UPGRADE_FAILED':
      return 'ADDS';
    case 'SUPERSEDED':
      // A node that boots anew in every run, or says so, would be run without a pause for ever.
      return outcome.by === 'BOOT' ? 'ADDS' : 'KEEPS';
    case 'SKIPPED_STALE':
    case 'CANCELLED':
      return 'KEEPS';
  }
}

/** What becomes of a host; times in milliseconds. */
export type NextState =
  | { readonly state: 'RELEASED' }
  | { readonly state: 'HELD'; readonly ms: number }
  | { readonly state: 'BACKING_OFF'; readonly ms: number }
  | { readonly state: 'QUEUED'; readonly at: 'HEAD' | 'TAIL' };

export interface DispositionPolicy {
  readonly holdMs: number;
  readonly backoffMaxMs: number;
  /** The interval in which live nodes are sighted. */
  readonly intervalMs: number;
}

/** What is known of the node's past, the run that ended included. */
export interface FailureHistory {
  readonly failuresInRow: number;
  /** Times within an hour that it came back, or said it would, after it was provisioned. */
  readonly loopCount: number;
  /** Its record names a boot that is gone, and the certificate of that boot: who it is now only a sighting tells. */
  readonly outdated: boolean;
}

/** Failures in a row after which a host is only released. */
const maxFailuresWithoutBackoff = 2;
const fenceHoldMs = 60_000;
const upgradeHoldMs = 60_000;

/** @returns what becomes of a host whose run ended so */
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
      const pause = outcome.by === 'NODE' ? backoffAfterFailures(history, policy, random) : undefined;
      const ms = Math.max(requestedMs, pause?.ms ?? 0);
      return ms > 0 ? { state: 'BACKING_OFF', ms } : { state: 'RELEASED' };
    }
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
          return { state: 'QUEUED', at: 'HEAD' };
        case 'BREAKER':
          // The next probe is to be another host.
          return { state: 'QUEUED', at: outcome.probe === true ? 'TAIL' : 'HEAD' };
        case 'RELEASED':
        case 'STOPPING':
          return { state: 'RELEASED' };
      }
  }
}

/** A run before the node's next sighting would meet with the same. */
function afterNewBoot({ outdated }: FailureHistory): NextState {
  return outdated ? { state: 'RELEASED' } : { state: 'QUEUED', at: 'TAIL' };
}

/**
 * Nothing after the first two failures in a row, then backing off for interval × 2ⁿ with jitter, at most
 * `backoffMaxMs`; n is the failures in a row less two. A loop backs off likewise, from its third comeback.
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

/** @returns milliseconds for which a node backs off that came back so many times within an hour */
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

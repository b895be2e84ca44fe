// Verdicts for cases that must be accepted, or refused with a specific TrustError fault.

import { TrustError, type TrustFault } from '../../../shared/trust/trust-error.ts';
import type { Verdict } from '../checker.ts';

/** Returns the result of `attempt`, or the fault of the TrustError that it throws. */
export async function outcome<T>(
  attempt: () => T | Promise<T>,
): Promise<{ value: T } | { fault: TrustFault }> {
  try {
    return { value: await attempt() };
  } catch (error) {
    if (error instanceof TrustError) return { fault: error.fault };
    throw error;
  }
}

/**
 * Passes if `attempt` is refused with one of the expected faults.
 *
 * @param expected independently determined faults; if empty, any fault except MALFORMED passes
 */
export async function refusedFor(expected: readonly TrustFault[], attempt: () => unknown): Promise<Verdict> {
  const got = await outcome(attempt);
  if (!('fault' in got)) return { kind: 'FAILED', message: 'expected a refusal, got none' };
  if (expected.length === 0) {
    if (got.fault !== 'MALFORMED')
      return { kind: 'PASSED', note: 'refused, but the expected fault is unknown' };
    return { kind: 'FAILED', message: 'refused as MALFORMED, but the input is well formed' };
  }
  if (expected.includes(got.fault)) return { kind: 'PASSED' };
  return {
    kind: 'FAILED',
    message: `expected a refusal for ${expected.join(' or ')}, got one for ${got.fault}`,
  };
}

/** Passes if `attempt` is not refused. */
export async function accepted(attempt: () => unknown): Promise<Verdict> {
  const got = await outcome(attempt);
  if (!('fault' in got)) return { kind: 'PASSED' };
  return { kind: 'FAILED', message: `expected no refusal, got one for ${got.fault}` };
}

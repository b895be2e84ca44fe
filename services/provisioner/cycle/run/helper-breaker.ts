// Defines a run's interface to the helper's circuit breaker. The run reports each helper result. The breaker
// decides whether the helper may be called and whether a failure counts against the node.

import type { RunId } from '../../../../shared/model/identity.ts';
import type { HelperFailureReason, Outcome } from '../../model/outcome.ts';

/** The helper did not return a usable reply. */
export interface HelperFailure {
  readonly kind: 'FAILED';
  readonly reason: HelperFailureReason;
  readonly message: string;
}

export interface HelperBreaker {
  /** Checked just before the helper is called. If false, the run ends with {@link cancelledByBreaker}. */
  allowsCall(runId: RunId): boolean;
  /** Records a usable reply, regardless of its content. */
  answered(): void;
  /** Records a failure and returns the run's outcome. */
  failed(runId: RunId, failure: HelperFailure): Outcome;
}

/** The outcome of a run that is cancelled because the breaker is open. */
export const cancelledByBreaker: Outcome = { kind: 'CANCELLED', cause: 'BREAKER' };

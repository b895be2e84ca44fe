// Converts a failed node call into the error that the operator receives.

import { parseAgentReason } from '../../../shared/grpc/reasons.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { describe } from '../cycle/run/retry/retry-policy.ts';
import { ControlError } from '../model/control-error.ts';
import type { CallFailure } from '../model/node-agent.ts';
import type { Outcome } from '../model/outcome.ts';

/** @param outcome the outcome that a run would have after this failure */
export function toControlError(identity: Identity, failure: CallFailure, outcome?: Outcome): ControlError {
  if (outcome?.kind === 'FAILED' && outcome.reason === 'FENCE_AHEAD') {
    return new ControlError('CONTENDED', 'FENCE_AHEAD', outcome.message);
  }
  switch (failure.kind) {
    case 'NOT_SENT':
      return new ControlError(
        'UNREACHABLE',
        'UNREACHABLE',
        `${identity} does not answer: ${describe(failure)}`,
      );
    case 'REPLY_INVALID':
    case 'REPLY_TOO_LARGE':
      return new ControlError('NOT_NOW', 'REPLY_INVALID', `${identity}: ${describe(failure)}`);
    case 'KEY_REFUSED':
      return new ControlError('NOT_NOW', failure.reason, failure.message);
    case 'STATUS':
      break;
  }
  const { code, reason, retryAfterMs } = failure;
  const message = `${identity} rejected the request: ${describe(failure)}`;
  if (reason === 'LOCKED' || reason === 'STALE_FENCE') {
    return new ControlError('CONTENDED', reason, message, { retryAfterMs });
  }
  // Pass on the agent's reason but not its status code: the operator would take UNAUTHENTICATED for a problem with
  // their own certificate.
  const agentReason = parseAgentReason(reason);
  if (agentReason !== undefined) return new ControlError('NOT_NOW', agentReason, message);
  if (code === 'UNAVAILABLE' || code === 'DEADLINE_EXCEEDED') {
    return new ControlError(
      'UNREACHABLE',
      'UNREACHABLE',
      `${identity} does not answer: ${describe(failure)}`,
    );
  }
  return new ControlError('NOT_NOW', 'RPC_FAILED', message, { retryAfterMs });
}

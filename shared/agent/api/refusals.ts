// Maps the agent's errors to gRPC statuses.

import { status } from '@grpc/grpc-js';
import { invalidRequest, RpcError } from '../../grpc/errors.ts';
import {
  AgentStoppedError,
  type Refusal,
  RefusedError,
  UnsupportedError,
  UpgradeError,
} from '../core/refusal.ts';

/** Returns the RpcError for an expected error. Returns any other error unchanged. */
export function toRpcError(error: unknown): unknown {
  if (error instanceof RefusedError) return fromRefusal(error.refusal);
  if (error instanceof AgentStoppedError) return nodeDownError();
  if (error instanceof UnsupportedError) return new RpcError(status.UNIMPLEMENTED, error.message);
  if (error instanceof UpgradeError) {
    return new RpcError(status.FAILED_PRECONDITION, error.message, { reason: error.reason });
  }
  return error;
}

/** Returns the error for a call that arrives while the node is down. */
export function nodeDownError(): RpcError {
  return new RpcError(status.UNAVAILABLE, 'the node is down');
}

function fromRefusal(refusal: Refusal): RpcError {
  const { reason } = refusal;
  switch (reason) {
    case 'IDENTITY_MISMATCH':
      return new RpcError(status.FAILED_PRECONDITION, 'the call is addressed to a different node identity', {
        reason,
      });
    case 'REBOOTED':
      return new RpcError(
        status.FAILED_PRECONDITION,
        'the call is addressed to a different boot of this node',
        { reason },
      );
    case 'PROOF_INVALID':
      return new RpcError(
        status.UNAUTHENTICATED,
        'the proof does not match: it was computed with a different provisioning secret, or for another node or boot',
        { reason },
      );
    case 'NOT_PROVISIONING':
      return new RpcError(status.FAILED_PRECONDITION, 'the node is not in provisioning mode', { reason });
    case 'PROVISIONING':
      return new RpcError(status.FAILED_PRECONDITION, 'the node is in provisioning mode', { reason });
    case 'STOPPING':
      return new RpcError(status.FAILED_PRECONDITION, 'the node is about to stop or restart', { reason });
    case 'LOCKED':
      return new RpcError(status.ABORTED, `the node is locked by site ${JSON.stringify(refusal.site)}`, {
        reason,
        retryAfterMs: refusal.retryAfterMs,
      });
    case 'STALE_FENCE':
      return new RpcError(status.ABORTED, 'the fence is stale: a later run has locked the node', {
        reason,
        metadata: {
          fence: refusal.fence.toString(),
          idle_seconds: String(Math.floor(refusal.idleMs / 1000)),
        },
      });
    case 'ARGUMENT_INVALID':
      return invalidRequest(refusal.violations);
    case 'KEY_CHANGED':
      return new RpcError(status.FAILED_PRECONDITION, refusal.message, { reason });
    case 'PROVISIONING_ENABLED':
      return new RpcError(
        status.FAILED_PRECONDITION,
        'the node would restart in provisioning mode: no committed configuration disables provisioning',
        { reason },
      );
  }
}

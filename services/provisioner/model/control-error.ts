// The error for a rejected or failed operator request. The API maps its kind to a gRPC status.

import type { AgentReason } from '../../../shared/grpc/reasons.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { ApiErrorReason } from './api-errors.ts';
import type { Binding } from './binding.ts';
import { retiredMessage } from './binding.ts';
import type { FailureReason } from './outcome.ts';

export type ControlErrorKind =
  /** The host is unknown and the request has no address. */
  | 'UNKNOWN_HOST'
  /** Another object of the request is unknown. */
  | 'NOT_FOUND'
  /** The address is invalid or outside the allowed networks. */
  | 'BAD_ADDRESS'
  /** The request is not possible in the current state; see `reason`. */
  | 'NOT_NOW'
  | 'QUEUE_FULL'
  /** The node does not respond, or the provisioner is stopping. */
  | 'UNREACHABLE'
  /** Another provisioner or site is working on the node. */
  | 'CONTENDED';

/** These end or delay a change in the background, so no call fails with them. */
type ChangeReason = 'OPERATOR' | 'MEMBERS_LATE' | 'SUPERSEDED';

/** A command that calls a node passes on the reason of that call's failure. */
export type ControlErrorReason = ApiErrorReason | FailureReason | AgentReason | ChangeReason;

export interface ControlErrorOptions extends ErrorOptions {
  /** The delay after which a retry may succeed. */
  readonly retryAfterMs?: number | undefined;
}

/** The message is human-readable. */
export class ControlError extends Error {
  override readonly name = 'ControlError';
  readonly kind: ControlErrorKind;
  /** Stable code that clients can match on. */
  readonly reason: ControlErrorReason;
  readonly retryAfterMs: number | undefined;

  constructor(
    kind: ControlErrorKind,
    reason: ControlErrorReason,
    message: string,
    options: ControlErrorOptions = {},
  ) {
    super(message, options);
    this.kind = kind;
    this.reason = reason;
    this.retryAfterMs = options.retryAfterMs;
  }
}

/** @throws ControlError */
export function refuseIfRetired(identity: Identity, binding: Binding | undefined): void {
  if (binding?.retired === undefined) return;
  const message = `${retiredMessage(identity, binding.retired)}; to use it again, run "slipway identity forget ${identity}"`;
  throw new ControlError('NOT_NOW', 'NODE_RETIRED', message);
}

// Maps errors from operator commands to gRPC statuses, and identifies the caller.

import { status } from '@grpc/grpc-js';
import type { Caller } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { invalidField, RpcError } from '../../../shared/grpc/errors.ts';
import { noRevisionMessage } from '../../../shared/grpc/obstacle.ts';
import type { Authenticator } from '../../../shared/grpc/server/access.ts';
import type { CallContext } from '../../../shared/grpc/server/handler.ts';
import { roles } from '../../../shared/tls/roles.ts';
import { ControlError, type ControlErrorKind } from '../model/control-error.ts';
import { InputError } from '../operator/dry-run/input.ts';

const codes: Readonly<Record<ControlErrorKind, status>> = {
  UNKNOWN_HOST: status.NOT_FOUND,
  NOT_FOUND: status.NOT_FOUND,
  BAD_ADDRESS: status.INVALID_ARGUMENT,
  NOT_NOW: status.FAILED_PRECONDITION,
  QUEUE_FULL: status.RESOURCE_EXHAUSTED,
  UNREACHABLE: status.UNAVAILABLE,
  CONTENDED: status.ABORTED,
};

/** Runs `work` and converts a ControlError or InputError to an RpcError. Other errors pass through. */
export async function withRpcErrors<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof InputError) throw invalidField('input_json', error.message);
    if (!(error instanceof ControlError)) throw error;
    const { kind, reason, message, retryAfterMs, cause } = error;
    if (kind === 'BAD_ADDRESS') throw invalidField('address', message);
    throw new RpcError(codes[kind], message, { reason, retryAfterMs, cause });
  }
}

/** @param action completes "cannot" @param why as in PublicationStatus */
export function noRevisionError(action: string, why: string): RpcError {
  const message = `cannot ${action}: ${noRevisionMessage(why)}; run "slipway apply"`;
  return new RpcError(status.FAILED_PRECONDITION, message, { reason: 'NO_REVISION' });
}

/** Returns the name in the caller's certificate or, if there is none, the caller's address. */
export function callerOf({ peerName, peerHost }: Pick<CallContext, 'peerName' | 'peerHost'>): string {
  return peerName || peerHost;
}

/** Returns the caller's name and roles. Without an authenticator, all RPCs are open, so the caller has every role. */
export function describeCaller(context: CallContext, authenticator: Authenticator | undefined): Caller {
  // Only the provisioner's calls to itself pass the access check without a certificate.
  const granted = context.auth.sslPeerCertificate && authenticator?.rolesOf(context.auth);
  return { name: callerOf(context), roles: [...(authenticator ? (granted ?? []) : roles)] };
}

// Calls this member's own unary handlers on behalf of another call.

import type { handleUnaryCall, MethodDefinition, ServerUnaryCall, StatusObject } from '@grpc/grpc-js';
import { fromStatus } from '../../../../shared/grpc/errors.js';
import type { ServedCall } from '../../../../shared/grpc/server/context.js';
import type { Route } from '../rpcs.js';

/** An RPC that members forward to each other. */
export interface LocalMethod {
  readonly definition: MethodDefinition<unknown, unknown>;
  readonly handler: handleUnaryCall<unknown, unknown>;
  readonly route: Exclude<Route<unknown>, { to: 'ANY' }>;
}

/**
 * Runs a handler with the connection and cancellation of `carrier`.
 *
 * @param forwardedFor the original caller's name, if `carrier` comes from another member
 * @throws RpcError
 */
export function callLocally(
  { definition, handler }: LocalMethod,
  request: unknown,
  carrier: ServedCall,
  forwardedFor?: string,
): Promise<unknown> {
  const call: ServedCall & { readonly request: unknown } = {
    request,
    metadata: carrier.metadata,
    ...(forwardedFor !== undefined && { forwardedFor }),
    getPath: () => definition.path,
    getPeer: () => carrier.getPeer(),
    getHost: () => carrier.getHost(),
    getAuthContext: () => carrier.getAuthContext(),
    once: (event, listener) => carrier.once(event, listener),
  };
  return new Promise((resolve, reject) => {
    // Every handler comes from `unary`, which uses only these members and always sends a complete status.
    handler(call as ServerUnaryCall<unknown, unknown>, (failure, response) =>
      failure === null ? resolve(response) : reject(fromStatus(failure as StatusObject)),
    );
  });
}

// Calls this member's own unary handlers, on behalf of another call or of an operator.

import {
  type handleUnaryCall,
  Metadata,
  type MethodDefinition,
  type ServerUnaryCall,
  type StatusObject,
} from '@grpc/grpc-js';
import { fromStatus } from '../../../../shared/grpc/errors.ts';
import type { ServedCall } from '../../../../shared/grpc/server/context.ts';
import type { ServedService } from '../../../../shared/grpc/server/server.ts';
import type { Route } from '../rpcs.ts';

/** An RPC that members forward to each other. */
export interface LocalMethod {
  readonly definition: MethodDefinition<unknown, unknown>;
  readonly handler: handleUnaryCall<unknown, unknown>;
  readonly route: Exclude<Route<unknown>, { to: 'ANY' }>;
}

export type Carrier = ServedCall & Pick<ServerUnaryCall<unknown, unknown>, 'getDeadline'>;

const ownCallTimeoutMs = 60_000;

/**
 * Runs a handler with the connection and cancellation of `carrier`.
 *
 * @param forwardedFor the original caller's name, if `carrier` comes from another member
 * @throws RpcError
 */
export function callLocally(
  { definition, handler }: Pick<LocalMethod, 'definition' | 'handler'>,
  request: unknown,
  carrier: Carrier,
  forwardedFor = carrier.forwardedFor,
): Promise<unknown> {
  const call: Carrier & { readonly request: unknown } = {
    request,
    metadata: carrier.metadata,
    ...(forwardedFor !== undefined && { forwardedFor }),
    getPath: () => definition.path,
    getDeadline: () => carrier.getDeadline(),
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

/** Returns a function that calls the services in the name of an operator whose role has been checked. */
export function callOwnApi(services: readonly ServedService[], by: string) {
  return async <Req, Res>(method: MethodDefinition<Req, Res>, request: NoInfer<Req>): Promise<Res> => {
    const [handler] = services.flatMap(({ definition, implementation }) =>
      Object.keys(definition).flatMap((name) =>
        definition[name]?.path === method.path ? [implementation[name]] : [],
      ),
    );
    const deadline = Date.now() + ownCallTimeoutMs;
    const carrier: Carrier = {
      metadata: new Metadata(),
      getPath: () => method.path,
      getDeadline: () => deadline,
      getPeer: () => 'unknown',
      getHost: () => '',
      getAuthContext: () => ({}),
      // The handlers have their own timeouts.
      once: () => {},
    };
    return (await callLocally({ definition: method, handler } as LocalMethod, request, carrier, by)) as Res;
  };
}

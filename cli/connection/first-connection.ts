// Calls the provisioner's operator service through the first of several connections that works.

import { status } from '@grpc/grpc-js';
import type { OperatorServiceService } from '../../shared/gen/slipway/provisioner/v1/operators.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import type { Terminal } from '../terminal.ts';
import { type Connection, withOperators } from './connect.ts';
import type { ConnectionOptions } from './options.ts';

export type OperatorConnection = Connection<typeof OperatorServiceService>;

/** Tries each connection only if `use` has failed with those before it. @throws the first error if all fail */
export async function withFirstConnection<T>(
  connections: readonly ConnectionOptions[],
  terminal: Pick<Terminal, 'env' | 'err'>,
  use: (connection: OperatorConnection) => Promise<T>,
): Promise<T> {
  const unreachable = new Set<string | undefined>();
  let firstError: unknown;
  for (const options of connections) {
    if (unreachable.has(options.provisioner)) continue;
    try {
      // Most callers lack the connection flags, and `operator add` gives --provisioner another meaning.
      return await withOperators({ ...options, hasFlags: false }, terminal, use);
    } catch (error) {
      firstError ??= error;
      // Another certificate can overcome a refusal or a failed handshake, but not a timeout.
      if (statusOf(error) === status.DEADLINE_EXCEEDED) unreachable.add(options.provisioner);
    }
  }
  throw firstError ?? new Error('the provisioner is not running');
}

/** Returns the gRPC status of a command's failed call, or UNKNOWN for any other error. */
export function statusOf(error: unknown): status {
  const cause = error instanceof Error ? error.cause : undefined;
  return cause instanceof RpcError ? cause.code : status.UNKNOWN;
}

// Connects to the provisioner's token service, which older releases lack.

import { status } from '@grpc/grpc-js';
import { TokenServiceService } from '../../shared/gen/slipway/provisioner/v1/tokens.js';
import { RpcError } from '../../shared/grpc/errors.js';
import { CommandError } from '../command-error.js';
import type { Terminal } from '../terminal.js';
import { type Connection, withProvisioner } from './connect.js';
import type { ConnectionOptions } from './options.js';

export type TokenConnection = Connection<typeof TokenServiceService>;

/** Calls `use` with a connection, and then closes it. */
export function withTokens<T>(
  options: ConnectionOptions,
  terminal: Terminal,
  use: (connection: TokenConnection) => Promise<T>,
): Promise<T> {
  return withProvisioner(options, terminal, (connection) => {
    const explain = (error: unknown): never => {
      const cause = error instanceof CommandError ? error.cause : undefined;
      if (!(cause instanceof RpcError && cause.code === status.UNIMPLEMENTED)) throw error;
      throw new CommandError(
        `the provisioner at ${connection.transport.address} cannot issue, list or revoke tokens: it runs an older release, or the port belongs to another service`,
        { cause },
      );
    };
    const call: TokenConnection['call'] = (...given) => connection.call(...given).catch(explain);
    return use({ ...connection, client: TokenServiceService, call });
  });
}

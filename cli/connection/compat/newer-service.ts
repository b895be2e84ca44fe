// Connects to the services for tokens and secrets, which provisioners before 0.5.0 and 0.6.0 lack.
// Remove it when the command stops supporting those provisioners.

import { status } from '@grpc/grpc-js';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { CommandError } from '../../command-error.ts';
import type { Terminal } from '../../terminal.ts';
import { type Connection, withProvisioner } from '../connect.ts';
import type { ConnectionOptions } from '../options.ts';

/** Calls `use` with a connection, and then closes it. */
export type Connector<Service> = <T>(
  options: ConnectionOptions,
  terminal: Terminal,
  use: (connection: Connection<Service>) => Promise<T>,
) => Promise<T>;

/** @param ability completes "the provisioner cannot" */
export function newerService<Service>(client: Service, ability: string): Connector<Service> {
  return (options, terminal, use) =>
    withProvisioner(options, terminal, (connection) => {
      const explain = (error: unknown): never => {
        const cause = error instanceof CommandError ? error.cause : undefined;
        if (!(cause instanceof RpcError && cause.code === status.UNIMPLEMENTED)) throw error;
        throw new CommandError(
          `the provisioner at ${connection.transport.address} cannot ${ability}: it runs an older release, or the port belongs to another service`,
          { cause },
        );
      };
      const call: Connection<Service>['call'] = (...given) => connection.call(...given).catch(explain);
      return use({ ...connection, client, call });
    });
}

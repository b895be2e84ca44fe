// Makes optional calls, whose failure is shown instead of ending the command.

import { status } from '@grpc/grpc-js';
import { RpcError } from '../../shared/grpc/errors.ts';
import { CommandError } from '../command-error.ts';
import type { Extra } from '../presentation/status/extras.ts';

/** These calls need the cluster's database, whose outage must not hold up the status that reports it. */
export const extraTimeoutMs = 3000;

export async function extra<Response>(call: Promise<Response>): Promise<Extra<Response>> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return isUnimplemented(error) ? undefined : error;
  }
}

/** Returns true if the provisioner is too old to have the RPC. */
export function isUnimplemented({ cause }: CommandError): boolean {
  return cause instanceof RpcError && cause.code === status.UNIMPLEMENTED;
}

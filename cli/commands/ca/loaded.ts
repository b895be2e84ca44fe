// Reads and approves the CAs that the services have loaded.

import { status } from '@grpc/grpc-js';
import {
  type ApproveAuthoritiesRequest,
  AuthorityServiceService as authorities,
  type GetAuthoritiesRequest,
  type GetAuthoritiesResponse,
  type ServiceAuthorities,
} from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { CommandError } from '../../command-error.ts';
import { withProvisioner } from '../../connection/connect.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import type { Terminal } from '../../terminal.ts';

/** @throws CommandError */
export async function fetchCas(
  options: ConnectionOptions,
  terminal: Terminal,
  request: GetAuthoritiesRequest,
): Promise<GetAuthoritiesResponse> {
  try {
    return await withProvisioner(options, terminal, ({ call }) => call(authorities.getAuthorities, request));
  } catch (error) {
    if (!isUnimplemented(error)) throw error;
    throw new CommandError('the provisioner is too old to report its CAs; upgrade it', {
      cause: error.cause,
    });
  }
}

/** Returns undefined if the provisioner's release cannot list them. @throws CommandError */
export async function fetchServices(
  options: ConnectionOptions,
  terminal: Terminal,
): Promise<ServiceAuthorities[] | undefined> {
  try {
    const response = await withProvisioner(options, terminal, ({ call }) =>
      call(authorities.listServiceAuthorities, {}),
    );
    return response.services;
  } catch (error) {
    if (isUnimplemented(error)) return undefined;
    throw error;
  }
}

/** @throws CommandError */
export async function approveCas(
  options: ConnectionOptions,
  terminal: Terminal,
  request: ApproveAuthoritiesRequest,
): Promise<void> {
  await withProvisioner(options, terminal, ({ call }) => call(authorities.approveAuthorities, request));
}

function isUnimplemented(error: unknown): error is CommandError {
  return (
    error instanceof CommandError &&
    error.cause instanceof RpcError &&
    error.cause.code === status.UNIMPLEMENTED
  );
}

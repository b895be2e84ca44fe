// Reads and approves the CAs that the provisioner has loaded.

import { status } from '@grpc/grpc-js';
import {
  type ApproveAuthoritiesRequest,
  AuthorityServiceService as authorities,
  type GetAuthoritiesRequest,
  type GetAuthoritiesResponse,
} from '../../../shared/gen/slipway/provisioner/v1/authorities.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { CommandError } from '../../command-error.js';
import { withProvisioner } from '../../connection/connect.js';
import type { ConnectionOptions } from '../../connection/options.js';
import type { Terminal } from '../../terminal.js';

/** @throws CommandError */
export async function fetchCas(
  options: ConnectionOptions,
  terminal: Terminal,
  request: GetAuthoritiesRequest,
): Promise<GetAuthoritiesResponse> {
  try {
    return await withProvisioner(options, terminal, ({ call }) => call(authorities.getAuthorities, request));
  } catch (error) {
    const cause = error instanceof CommandError && error.cause;
    if (!(cause instanceof RpcError) || cause.code !== status.UNIMPLEMENTED) throw error;
    throw new CommandError('the provisioner is too old to report its CAs; upgrade it', { cause });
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

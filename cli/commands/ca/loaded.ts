// Reads and approves the CAs that the services have loaded.

import {
  type ApproveAuthoritiesRequest,
  AuthorityServiceService as authorities,
  type GetAuthoritiesRequest,
  type GetAuthoritiesResponse,
  type ServiceAuthorities,
} from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import { withProvisioner } from '../../connection/connect.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import type { Terminal } from '../../terminal.ts';

/** @throws CommandError */
export async function fetchCas(
  options: ConnectionOptions,
  terminal: Terminal,
  request: GetAuthoritiesRequest,
): Promise<GetAuthoritiesResponse> {
  return await withProvisioner(options, terminal, ({ call }) => call(authorities.getAuthorities, request));
}

/** @throws CommandError */
export async function fetchServices(
  options: ConnectionOptions,
  terminal: Terminal,
): Promise<ServiceAuthorities[]> {
  const response = await withProvisioner(options, terminal, ({ call }) =>
    call(authorities.listServiceAuthorities, {}),
  );
  return response.services;
}

/** @throws CommandError */
export async function approveCas(
  options: ConnectionOptions,
  terminal: Terminal,
  request: ApproveAuthoritiesRequest,
): Promise<void> {
  await withProvisioner(options, terminal, ({ call }) => call(authorities.approveAuthorities, request));
}

// The `slipway nodes --refused` command.

import { status } from '@grpc/grpc-js';
import { pageSize } from '../../../client/pages.ts';
import { ListRefusalsResponse } from '../../../shared/gen/slipway/discovery/v1/refusals.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { withRefusals } from '../../connection/connect.ts';
import type { ConnectionOptions, Peer } from '../../connection/options.ts';
import { refusalLines } from '../../presentation/fleet/refusals.ts';
import { printJson } from '../../presentation/json/print.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

export async function listRefused(
  options: ConnectionOptions & { json?: true },
  terminal: Terminal,
): Promise<void> {
  const response = await fetchRefusals(options, terminal);
  if (options.json === true) {
    await printJson('slipway.discovery.v1.ListRefusalsResponse', ListRefusalsResponse, response, terminal);
    return;
  }
  const { refusals, summary } = response;
  if (refusals.length === 0) terminal.err('no nodes were refused in the last hour\n');
  else terminal.out(`${refusalLines(response, viewOf(terminal)).join('\n')}\n`);
  const total = (summary?.reasons ?? []).reduce((sum, { nodes }) => sum + nodes, 0);
  if (total > refusals.length) terminal.err(`showing the latest ${refusals.length} of ${total}\n`);
  for (const why of summary?.unavailable ?? []) terminal.err(`not included: ${printable(why)}\n`);
}

/**
 * Prefers the provisioner, which covers all discovery services and its own refusals. Without an address flag,
 * falls back to discovery if the provisioner is unreachable.
 */
async function fetchRefusals(options: ConnectionOptions, terminal: Terminal): Promise<ListRefusalsResponse> {
  const from = (peer: Peer) =>
    withRefusals[peer](options, terminal, ({ client, call }) =>
      call(client.listRefusals, { identity: '', limit: pageSize }),
    );
  if (options.provisioner !== undefined) return from('provisioner');
  const { SLIPWAY_DISCOVERY: discovery, SLIPWAY_PROVISIONER: provisioner } = terminal.env;
  if (options.discovery !== undefined || (discovery && !provisioner)) return from('discovery');
  try {
    return await from('provisioner');
  } catch (error) {
    const isUnreachable =
      error instanceof CommandError &&
      error.cause instanceof RpcError &&
      error.cause.code === status.UNAVAILABLE;
    if (!isUnreachable) throw error;
    terminal.err(`${error.message}; asking discovery\n`);
    return from('discovery');
  }
}

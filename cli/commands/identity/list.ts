// The commands `slipway identity list` and `slipway identity pending`.

import { existsSync } from 'node:fs';
import { pageSize, pagesOf } from '../../../client/pages.ts';
import { ListNodeRecordsResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  type Binding,
  type IdentityServiceService,
  ListIdentitiesResponse,
  ListPendingMachinesResponse,
} from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { UsageError } from '../../command-error.ts';
import { type Connection, withFleet, withIdentities } from '../../connection/connect.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import { unboundRecords } from '../../connection/unbound.ts';
import { readTokenFingerprint } from '../../options/token.ts';
import { bindingLines, pendingLines } from '../../presentation/fleet/identities.ts';
import { RecordTable } from '../../presentation/fleet/lines.ts';
import { printJson } from '../../presentation/json/print.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

export type IdentityConnection = Connection<IdentityServiceService>;

export interface IdentityOptions extends ConnectionOptions {
  readonly json?: true;
  readonly match?: string;
  readonly token?: string;
}

export async function list(
  options: IdentityOptions & { readonly unbound?: true },
  terminal: Terminal,
): Promise<void> {
  if (options.unbound) return await listUnbound(options, terminal);
  const bindings = await withIdentities(options, terminal, (connection) =>
    selectBindings(connection, options, terminal),
  );
  if (options.json) {
    const type = 'slipway.provisioner.v1.ListIdentitiesResponse';
    await printJson(type, ListIdentitiesResponse, { bindings, nextPageToken: '' }, terminal);
  } else if (bindings.length === 0) {
    terminal.err(
      (options.match ?? options.token) === undefined ? 'no name is bound or retired\n' : 'no names match\n',
    );
  } else {
    terminal.out(`${bindingLines(bindings, viewOf(terminal)).join('\n')}\n`);
  }
}

/** Returns the bindings that match `--match` and `--token`. */
export async function selectBindings(
  { client, call }: IdentityConnection,
  options: IdentityOptions,
  terminal: Terminal,
): Promise<Binding[]> {
  const token = options.token === undefined ? '' : await tokenFingerprint(options.token, terminal);
  const request = { match: options.match ?? '', token, pageSize };
  const bindings: Binding[] = [];
  for await (const page of pagesOf((pageToken) => call(client.listIdentities, { ...request, pageToken })))
    bindings.push(...page.bindings);
  return bindings;
}

/** Accepts a fingerprint as `identity list` or `token revoke` prints it. */
async function tokenFingerprint(text: string, terminal: Terminal): Promise<string> {
  const hex = /^(?:sha256:)?([0-9a-f]{64})$/i.exec(text)?.[1];
  if (hex !== undefined) return hex;
  if (text === '-' || existsSync(text)) return await readTokenFingerprint(text, terminal);
  throw new UsageError("--token is neither a file nor a token's fingerprint, which is 64 hex digits");
}

async function listUnbound(options: IdentityOptions, terminal: Terminal): Promise<void> {
  const records = await withFleet(options, terminal, (connection) =>
    unboundRecords(connection, options, terminal),
  );
  if (options.json) {
    const type = 'slipway.provisioner.v1.ListNodeRecordsResponse';
    await printJson(
      type,
      ListNodeRecordsResponse,
      { records, nextPageToken: '', appliedFilters: [] },
      terminal,
    );
  } else if (records.length === 0) {
    terminal.err('every confirmed node is bound or retired\n');
  } else {
    terminal.out(`${new RecordTable(viewOf(terminal)).lines(records).join('\n')}\n`);
    terminal.err(`${count(records.length, 'confirmed node')} without a binding\n`);
  }
}

export async function pending(options: IdentityOptions, terminal: Terminal): Promise<void> {
  const response = await withIdentities(options, terminal, (connection) => listPending(connection, terminal));
  if (options.json) {
    await printJson(
      'slipway.provisioner.v1.ListPendingMachinesResponse',
      ListPendingMachinesResponse,
      response,
      terminal,
    );
  } else if (response.machines.length === 0) {
    terminal.err('no machine waits for approval\n');
  } else {
    terminal.out(`${pendingLines(response.machines, viewOf(terminal)).join('\n')}\n`);
    terminal.err(
      'Compare the node key with "slipway agent status" on the machine, then run:\n  slipway identity approve NAME FINGERPRINT\n',
    );
  }
}

/** Warns if the list may be incomplete. */
export async function listPending(
  { client, call }: IdentityConnection,
  terminal: Terminal,
): Promise<ListPendingMachinesResponse> {
  const response = await call(client.listPendingMachines, {});
  for (const why of response.unavailable)
    terminal.err(`warning: the list may be incomplete: ${printable(why)}\n`);
  if (response.machines.length >= pageSize)
    terminal.err(`warning: only ${pageSize} machines are listed at a time\n`);
  return response;
}

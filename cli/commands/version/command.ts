// The `slipway version` command.

import type { Command } from 'commander';
import { SettingsError } from '../../../client/settings-error.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends ConnectionOptions {
  readonly client?: true;
  readonly json?: true;
}

export function defineVersion(command: Command, terminal: Terminal): void {
  command.option('--client', 'do not contact the provisioner').option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner').action(async (options: Options) => {
    const client = productVersion();
    let server: string | undefined;
    if (!options.json) terminal.out(`Client: ${client}\n`);
    try {
      if (!options.client) server = await serverVersion(options, terminal);
    } finally {
      if (options.json) terminal.out(jsonDocument({ client, server: server ?? null }));
      else if (server !== undefined) terminal.out(`Server: ${printable(server)}\n`);
    }
  });
}

/** Returns undefined if no connection is configured, which is normal right after an installation. */
async function serverVersion(options: Options, terminal: Terminal): Promise<string | undefined> {
  try {
    return (await withProvisioner(options, terminal, ({ client, call }) => call(client.getStatus, {})))
      .version;
  } catch (error) {
    const isUnconfigured = error instanceof SettingsError && error.reason === 'CERTIFICATE_REQUIRED';
    if (!isUnconfigured || options.provisioner !== undefined) throw error;
    terminal.err('no provisioner is configured; see "slipway context add --help"\n');
    return undefined;
  }
}

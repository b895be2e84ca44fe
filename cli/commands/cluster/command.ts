// The `slipway cluster` command.

import type { Command } from 'commander';
import { ClusterStatus } from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { CommandError } from '../../command-error.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { printJson } from '../../presentation/json/print.ts';
import { memberTable } from '../../presentation/status/cluster.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { defineImport } from './import.ts';

export function defineCluster(command: Command, terminal: Terminal): void {
  const members = command
    .command('members', { isDefault: true })
    .description('List the members and their share of the partitions (the default)')
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExits with 1 if the provisioner is not in a cluster.');
  addConnectionOptions(members, 'provisioner').action(
    async (options: ConnectionOptions & { json?: true }) => {
      const { cluster } = await withProvisioner(options, terminal, ({ client, call }) =>
        call(client.getStatus, {}),
      );
      if (cluster === undefined) {
        throw new CommandError('the provisioner is not a member of a cluster: its cluster.url is not set');
      }
      if (options.json === true) {
        await printJson('slipway.provisioner.v1.ClusterStatus', ClusterStatus, cluster, terminal);
      } else {
        terminal.out(`${memberTable(cluster, viewOf(terminal)).join('\n')}\n`);
      }
    },
  );
  const forget = command
    .command('forget <NAME>')
    .description('Remove a member that is down and gone for good');
  addConnectionOptions(forget, 'provisioner').action(async (name: string, options: ConnectionOptions) => {
    await withProvisioner(options, terminal, ({ client, call }) => call(client.forgetMember, { name }));
    terminal.out(`Forgot member ${name}.\n`);
  });
  defineImport(command, terminal);
}

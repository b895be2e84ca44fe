// The `slipway host` and `slipway why` commands, two views of the GetHost response.

import type { Command } from 'commander';
import { GetHostResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { withProvisioner } from '../../connection/connect.js';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.js';
import { hostDetails } from '../../presentation/hosts/details.js';
import { whyLines } from '../../presentation/hosts/why.js';
import { printJson } from '../../presentation/json/print.js';
import { type View, viewOf } from '../../presentation/text/view.js';
import type { Terminal } from '../../terminal.js';

export function defineHost(command: Command, terminal: Terminal): void {
  defineCommand(command, terminal, hostDetails);
}

export function defineWhy(command: Command, terminal: Terminal): void {
  defineCommand(command, terminal, whyLines);
}

function defineCommand(
  command: Command,
  terminal: Terminal,
  render: (response: GetHostResponse, view: View) => string[],
): void {
  command.option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner').action(
    async (identity: string, options: ConnectionOptions & { json?: true }) => {
      const response = await withProvisioner(options, terminal, ({ client, call }) =>
        call(client.getHost, { identity }),
      );
      if (options.json === true) {
        await printJson('slipway.provisioner.v1.GetHostResponse', GetHostResponse, response, terminal);
      } else {
        terminal.out(`${render(response, viewOf(terminal)).join('\n')}\n`);
      }
    },
  );
}

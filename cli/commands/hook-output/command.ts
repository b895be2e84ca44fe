// The `slipway hook-output` command.

import type { Command } from 'commander';
import { GetHookOutputResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { withFleet } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { printJson } from '../../presentation/json/print.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends ConnectionOptions {
  readonly json?: true;
}

/** Longer than the default, because the call contacts the node. */
const timeout = '1m';

const help = `
Needs the admin role. A node withholds a failed hook's output from its reports if it may contain a secret, and keeps
the last 64 KiB. This prints them, oldest failure first. The request is an event, and the site keeps no copy.`;

/** Adds the options and the action of `slipway hook-output ID`. */
export function defineHookOutput(command: Command, terminal: Terminal): void {
  command.option('--json', 'print JSON').addHelpText('after', help);
  addConnectionOptions(command, 'provisioner', timeout).action(async (identity: string, options: Options) => {
    const response = await withFleet(options, terminal, ({ client, call }) =>
      call(client.getHookOutput, { identity }),
    );
    if (options.json)
      await printJson(
        'slipway.provisioner.v1.GetHookOutputResponse',
        GetHookOutputResponse,
        response,
        terminal,
      );
    else if (response.output === '') terminal.err(`${printable(identity)} has withheld no hook output\n`);
    else terminal.out(`${escapeControls(response.output.trimEnd())}\n`);
  });
}

/** Keeps line breaks and tabs, because a syntax error often points at a column of the line before. */
function escapeControls(output: string): string {
  return output.replaceAll('\r\n', '\n').replaceAll(/[^\n\t]+/g, (text) => printable(text));
}

// The `slipway ui` command.

import { type Command, InvalidArgumentError } from 'commander';
import { addConnectionOptions } from '../connection/options.js';
import type { Terminal } from '../terminal.js';
import { parsePort } from './port.js';
import { type ServeOptions, serveDashboard } from './serve.js';

const help = `
Serves the dashboard on 127.0.0.1 until interrupted, and prints its URL. The URL contains a random token:
anyone on this machine who has it can act with your certificate.`;

export function defineUi(command: Command, terminal: Terminal): void {
  command
    .option('--port <N>', 'port to listen on (default: a free one)', portArgument)
    .option('--no-open', 'do not open a browser')
    .addHelpText('after', help);
  addConnectionOptions(command, 'provisioner').action(async (options: ServeOptions) => {
    const stopped = new Promise<void>((resolve) => terminal.onStop(resolve));
    await serveDashboard(options, terminal, () => stopped);
  });
}

function portArgument(text: string): number {
  const port = parsePort(text);
  if (port === undefined) throw new InvalidArgumentError('Expected a port from 0 to 65535.');
  return port;
}

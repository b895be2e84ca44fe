// The `slipway ui` command.

import type { Command } from 'commander';
import { addConnectionOptions } from '../../connection/options.ts';
import { wholeNumberParser } from '../../options/parsers.ts';
import type { Terminal } from '../../terminal.ts';
import { type ServeOptions, serveDashboard } from '../../ui/serve.ts';

const help = `
Serves the dashboard on 127.0.0.1 until interrupted, and prints its URL. The URL contains a random token:
anyone on this machine who has it can act with your certificate.

With --token-file, it runs as a service: the URL stays the same, users sign in with the token, no browser is
opened, and actions need --allow-actions. An address other than loopback also needs --public-url.
In a URL on loopback, port 0 stands for any forwarded port. A service refuses an admin's certificate.`;

export function defineUi(command: Command, terminal: Terminal): void {
  command
    .option('--port <N>', 'port to listen on (default: a free one)', wholeNumberParser(0, 65_535))
    .option('--no-open', "only print the URL, instead of opening it in BROWSER or the desktop's browser")
    .option('--listen <HOST[:PORT]>', 'address to listen on, with IPv6 in brackets (default: 127.0.0.1)')
    .option('--public-url <URL>', 'URL that browsers open: HTTPS, or HTTP on loopback')
    .option('--token-file <FILE>', 'run as a service, and let users sign in with the token in this file')
    .option('--allow-actions', 'let users who have signed in act with the client certificate')
    .addHelpText('after', help);
  addConnectionOptions(command, 'provisioner').action(async (options: ServeOptions) => {
    const stopped = new Promise<void>((resolve) => terminal.onStop(resolve));
    await serveDashboard(options, terminal, () => stopped);
  });
}

// The `slipway help` command. It prints only the connection flags, because help/request.ts rewrites its other forms.

import type { Command, Help } from 'commander';
import { connectionOptions } from '../../connection/options.ts';
import type { Terminal } from '../../terminal.ts';

const topics = `
"slipway help connection" shows the flags that connect a command to a site.`;

const introduction = `Every command that calls a service takes these flags. Each setting comes from
its flag, or else from its variable, the context or the default. "slipway init"
and "slipway context" save contexts, so you rarely need more than --context.`;

const notes = `"nodes" and "discover" call discovery, and take --discovery. The other commands
take --provisioner.

Commands that wait for a node or transfer files have a longer default timeout,
which their help states.`;

export function defineHelp(command: Command, terminal: Terminal): void {
  command
    .option('--all', 'list every command, or every flag of COMMAND')
    .addHelpText('after', topics)
    .action(() => terminal.out(connectionHelp(command.createHelp())));
}

function connectionHelp(help: Help): string {
  const options = connectionOptions();
  const width = Math.max(...options.map(({ flags }) => flags.length));
  const lines = options.map((option) =>
    help.formatItem(option.flags, width, help.optionDescription(option), help),
  );
  return `${introduction}\n\nConnection flags:\n${lines.join('\n')}\n\n${notes}\n`;
}

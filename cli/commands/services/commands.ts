// Defines the commands that run a service. Each service parses its own flags.

import type { Command } from 'commander';
import type { ServiceName, Terminal } from '../../terminal.ts';

/** Returns the definition of a command that passes all following arguments to the service. */
export function serviceCommand(name: ServiceName) {
  return (command: Command, terminal: Terminal, args: readonly string[]): void => {
    command
      .helpOption(false)
      .allowUnknownOption()
      .allowExcessArguments()
      .action(() => terminal.runService(name, args.slice(args.indexOf(name) + 1)));
  };
}

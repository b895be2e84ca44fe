// Loads the definitions of the slipway commands, for tests and generators that inspect them.

import { Readable } from 'node:stream';
import type { Command } from 'commander';
import { commandNames } from '../../cli/command-table.ts';
import { slipwayCommand } from '../../cli/slipway.ts';
import type { Terminal } from '../../cli/terminal.ts';

const silentTerminal: Terminal = {
  out: () => {},
  drained: () => undefined,
  err: () => {},
  openInput: () => Readable.from([]),
  readInput: async () => '',
  now: () => new Date(0),
  env: {},
  columns: undefined,
  timeZone: 'UTC',
  onStop: () => {},
  runService: async () => {},
};

/** Returns a top-level command with its flags and subcommands. Its parent is the program. */
export async function loadCommand(name: string): Promise<Command> {
  const program = await slipwayCommand([name], silentTerminal);
  const command = program.commands.find((each) => each.name() === name);
  if (command === undefined) throw new Error(`there is no command "${name}"`);
  return command;
}

/** Returns every command that has no subcommands, such as `status` and `token view`. */
export async function allLeafCommands(): Promise<Command[]> {
  return (await Promise.all(commandNames.map(loadCommand))).flatMap(leavesOf);
}

/** Returns the command's subcommands, or the command itself if it has none. */
export function leavesOf(command: Command): Command[] {
  return command.commands.length > 0 ? command.commands.flatMap(leavesOf) : [command];
}

/** Returns the words after `slipway`, such as `token view`. */
export function fullNameOf(command: Command): string {
  return command.parent?.parent ? `${fullNameOf(command.parent)} ${command.name()}` : command.name();
}

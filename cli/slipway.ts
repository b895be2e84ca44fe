// Parses the command line, runs the command, and maps errors to messages and exit codes.

import { Command, CommanderError } from 'commander';
import { monthWarning } from '../shared/config/durations.js';
import { printable } from '../shared/telemetry/printable.js';
import { productVersion } from '../shared/telemetry/version.js';
import { TrustError } from '../shared/trust/trust-error.js';
import { CommandError, exitCodes, SilentExitError } from './command-error.js';
import { commandTable } from './command-table.js';
import type { Terminal } from './terminal.js';

/**
 * Runs one command and returns its exit code (see command-error.ts).
 *
 * @param args the arguments after the program name
 */
export async function runSlipway(args: readonly string[], terminal: Terminal): Promise<number> {
  try {
    const slipway = await slipwayCommand(args, terminal);
    await slipway.parseAsync([...args], { from: 'user' });
    return exitCodes.done;
  } catch (error) {
    // Commander has already printed the error or the requested help.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.usage;
    if (error instanceof SilentExitError) return error.exitCode;
    const message = expectedErrorMessage(error);
    if (message === undefined) throw error;
    // The message may contain untrusted text from a service, a node or a file.
    terminal.err(`slipway: ${message.split('\n').map(printable).join('\n')}\n`);
    return error instanceof CommandError ? error.exitCode : exitCodes.failed;
  }
}

/** Builds the program. All commands are listed, but only the invoked one gets its options and action. */
export async function slipwayCommand(args: readonly string[], terminal: Terminal): Promise<Command> {
  const slipway = new Command('slipway')
    .description('Run, inspect and control the Slipway node provisioning services.')
    .version(productVersion(), '--version', 'print the version')
    .helpOption('-h, --help', 'show this help')
    .helpCommand(false)
    .enablePositionalOptions()
    .showHelpAfterError('(use --help for usage)')
    .addHelpText('after', exitCodeHelp)
    .exitOverride()
    .configureOutput({ writeOut: terminal.out, writeErr: terminal.err });
  const invoked = args.find((arg) => !arg.startsWith('-'));
  for (const { heading, commands } of commandTable) {
    slipway.commandsGroup(heading);
    for (const { signature, summary, load } of commands) {
      const command = slipway.command(signature).description(summary).helpCommand(false);
      if (command.name() === invoked) (await load())(command, terminal, args);
    }
  }
  warnAboutMonths(slipway, terminal);
  return slipway;
}

/** Warns if an option's duration uses `M`, which means months but is often typed for minutes. */
function warnAboutMonths(command: Command, terminal: Terminal): void {
  for (const option of command.options.filter(({ flags }) => /<(?:DURATION|AGE)>/.test(flags))) {
    command.on(`option:${option.name()}`, (text: string) => {
      const warning = monthWarning(text);
      if (warning !== undefined) terminal.err(`warning: ${option.long}: ${warning}\n`);
    });
  }
  for (const subcommand of command.commands) warnAboutMonths(subcommand, terminal);
}

const exitCodeHelp = `
Run "slipway COMMAND --help" for details of a command.

Exit codes: 0 success, 1 failure, 2 invalid arguments or configuration,
3 not found, 4 service or node unreachable, 5 permission denied.`;

/** Returns the message of an expected error, or undefined for a bug. */
function expectedErrorMessage(error: unknown): string | undefined {
  if (error instanceof CommandError || error instanceof TrustError) return error.message;
  // System errors, such as "ENOENT: no such file or directory, open '/x'".
  if (error instanceof Error && 'syscall' in error) return error.message;
  return undefined;
}

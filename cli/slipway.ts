// Parses the command line, runs the command, and maps errors to messages and exit codes.

import { Command, CommanderError, type Help } from 'commander';
import { SettingsError } from '../client/settings-error.ts';
import { monthWarning } from '../shared/config/durations.ts';
import { suggestion } from '../shared/config/nearest.ts';
import { ConfigError } from '../shared/config-error.ts';
import { StartError } from '../shared/process/start-error.ts';
import { printable } from '../shared/telemetry/printable.ts';
import { productVersion } from '../shared/telemetry/version.ts';
import { TrustError } from '../shared/trust/trust-error.ts';
import { CommandError, exitCodes, SilentExitError } from './command-error.ts';
import { commandNames, commandTable } from './command-table.ts';
import { withConsent } from './confirm.ts';
import { contextReminder } from './context-reminder.ts';
import { formatFullHelp, formatShortHelp } from './help/format.ts';
import { isHelpFlag, parseHelpRequest } from './help/request.ts';
import type { ProcessTerminal, Terminal } from './terminal.ts';
import { explainUnmounted, pathArguments, refuseTemporaryPaths } from './unmounted-paths.ts';

/**
 * Runs one command and returns its exit code (see command-error.ts).
 *
 * @param args the arguments after the program name
 */
export async function runSlipway(args: readonly string[], terminal: ProcessTerminal): Promise<number> {
  const reminder = contextReminder(args, terminal.env);
  const exitCode = await runCommand(args, terminal);
  if (reminder !== undefined) terminal.err(`${reminder}\n`);
  return exitCode;
}

async function runCommand(args: readonly string[], terminal: ProcessTerminal): Promise<number> {
  const paths: string[] = [];
  try {
    if (args[0] === '__complete') await complete(args.slice(1), terminal);
    else await parseAndRun(withContextLast(args.map(withoutLinkBreaks)), terminal, paths);
    return exitCodes.done;
  } catch (error) {
    const exitCode = reportError(error, terminal);
    const mayConcernFile = exitCode === exitCodes.failed || exitCode === exitCodes.usage;
    const explanation = mayConcernFile ? explainUnmounted(paths, error, terminal.env) : undefined;
    if (explanation !== undefined) terminal.err(`slipway: ${explanation}\n`);
    return exitCode;
  }
}

/** Prints an expected error, and returns its exit code. @throws any other error */
function reportError(error: unknown, terminal: Terminal): number {
  // Commander has already printed the error or the requested help.
  if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.usage;
  if (error instanceof SilentExitError) return error.exitCode;
  const message = expectedErrorMessage(error);
  if (message === undefined) throw error;
  // The message may contain untrusted text from a service, a node or a file.
  terminal.err(`slipway: ${message.split('\n').map(printable).join('\n')}\n`);
  if (error instanceof SettingsError || error instanceof ConfigError) return exitCodes.usage;
  return error instanceof CommandError ? error.exitCode : exitCodes.failed;
}

/** @param paths receives the paths on the command line, before the command runs */
async function parseAndRun(
  typed: readonly string[],
  terminal: ProcessTerminal,
  paths: string[],
): Promise<void> {
  const { args, showsAll } = parseHelpRequest(typed, commandNames);
  const slipway = await slipwayCommand(args, terminal, showsAll ? formatFullHelp : formatShortHelp);
  if (args.some(isHelpFlag)) (await import('./help/examples.ts')).addExamples(slipway);
  slipway.hook('preAction', (_, command) => {
    paths.push(...pathArguments(command));
    refuseTemporaryPaths(paths, terminal.env);
  });
  await slipway.parseAsync([...args], { from: 'user' });
}

/** A name that was copied from a Slack webhook's message has a zero-width space after each dot. */
function withoutLinkBreaks(arg: string): string {
  return /^[\w.\u200b-]+$/.test(arg) ? arg.replaceAll('.\u200b', '.') : arg;
}

/** Accepts `--context NAME` before the command too, as kubectl and docker do. */
function withContextLast(args: readonly string[]): readonly string[] {
  const length = args[0] === '--context' ? 2 : args[0]?.startsWith('--context=') ? 1 : 0;
  if (length === 0 || args.length <= length) return args;
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  return [...args.slice(length, end), ...args.slice(0, length), ...args.slice(end)];
}

/** Serves the scripts of `slipway completion`. */
async function complete(typed: readonly string[], terminal: Terminal): Promise<void> {
  const { completionLines } = await import('./commands/completion/candidates.ts');
  const before = typed.slice(0, -1);
  // A leading --context has no command yet, so its value is completed as for any command that connects.
  const isLeadingContext = before.length === 1 && before[0] === '--context';
  const leading = before[0] === '--context' ? 2 : 0;
  const words = isLeadingContext ? ['status', ...typed] : typed.slice(leading);
  const slipway = await slipwayCommand(words.slice(words[0] === 'help' ? 1 : 0, -1), terminal);
  terminal.out(completionLines(slipway, words, terminal.env));
}

/** Builds the program. All commands are listed, but only the invoked one gets its options and action. */
export async function slipwayCommand(
  args: readonly string[],
  terminal: ProcessTerminal,
  formatHelp: Help['formatHelp'] = formatShortHelp,
): Promise<Command> {
  const slipway = new Command('slipway')
    .description('Run, inspect and control the Slipway node provisioning services.')
    .version(productVersion(), '--version', 'print the version')
    .helpOption('-h, --help', 'show this help')
    .helpCommand(false)
    .enablePositionalOptions()
    .showHelpAfterError('(use --help for usage)')
    .configureHelp({ formatHelp })
    .exitOverride()
    .configureOutput({ writeOut: terminal.out, writeErr: terminal.err });
  const commandTerminal = withConsent(slipway, terminal);
  const invoked = args.find((arg) => !arg.startsWith('-'));
  for (const { heading, commands } of commandTable) {
    slipway.commandsGroup(heading);
    for (const { signature, summary, load } of commands) {
      const command = slipway.command(signature).description(summary).helpCommand(false);
      if (command.name() === invoked) (await load())(command, commandTerminal, args);
      command.hook('preSubcommand', rejectUnknownSubcommand);
    }
  }
  warnAboutMonths(slipway, terminal);
  return slipway;
}

/** Commander would pass a mistyped subcommand to the default one, as an excess argument. */
function rejectUnknownSubcommand(parent: Command, chosen: Command): void {
  const [word = '-'] = parent.args;
  const names = parent.commands.flatMap((each) => [each.name(), ...each.aliases()]);
  if (word.startsWith('-') || names.includes(word) || chosen.registeredArguments.length > 0) return;
  parent.error(`error: unknown command '${printable(word)}'${suggestion(word, names)}`);
}

/** Warns if an option's duration uses `M`, which means months but is often typed for minutes. */
function warnAboutMonths(command: Command, terminal: Terminal): void {
  for (const option of command.options.filter(({ flags }) => /<(?:DURATION|AGE)[|>]/.test(flags))) {
    command.on(`option:${option.name()}`, (text: string) => {
      const warning = monthWarning(text);
      if (warning !== undefined) terminal.err(`warning: ${option.long}: ${warning}\n`);
    });
  }
  for (const subcommand of command.commands) warnAboutMonths(subcommand, terminal);
}

/** Returns the message of an expected error, or undefined for a bug. */
function expectedErrorMessage(error: unknown): string | undefined {
  if (error instanceof CommandError || error instanceof TrustError || error instanceof SettingsError)
    return error.message;
  if (error instanceof ConfigError || error instanceof StartError) return error.message;
  // System errors, such as "ENOENT: no such file or directory, open '/x'".
  if (error instanceof Error && 'syscall' in error) return error.message;
  return undefined;
}

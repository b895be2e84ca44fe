// Formats the short and the full help. The short help omits commands and flags only while it is formatted, because
// Commander leaves hidden ones out of its suggestions, and so does our completion.

import { type Command, Help, type Option } from 'commander';

/** The heading of the commands that the short help lists. */
export const commonHeading = 'Common commands:';

/** The heading of the flags that the short help replaces with one line. */
export const connectionHeading = 'Connection:';

/** The default of --timeout, unless a command sets another. */
export const usualTimeout = '10s';

const shortFooter = `Run "slipway help COMMAND" for a command's flags and examples.
Run "slipway help --all" for all commands, such as update, demo and version.
`;

const fullFooter = `Run "slipway help COMMAND" for a command's flags and examples, and
"slipway help connection" for the flags that connect it to a site.

Exit codes: 0 success, 1 failure, 2 invalid arguments or configuration,
3 not found, 4 service or node unreachable, 5 permission denied,
6 unfinished (ca rotate).
`;

/** Formats the help with the common commands only, and without the connection flags. */
export function formatShortHelp(command: Command, { helpWidth = 80 }: Help): string {
  const help = Object.assign(new ShortHelp(), { helpWidth });
  const footer = command.parent === null ? shortFooter : connectionLine(command);
  return withFooter(help.formatHelp(command, help), footer);
}

/** Formats the help with every command and flag. */
export function formatFullHelp(command: Command, { helpWidth = 80 }: Help): string {
  const help = Object.assign(new Help(), { helpWidth });
  return withFooter(help.formatHelp(command, help), command.parent === null ? fullFooter : undefined);
}

/** Returns the command's default of --timeout, or undefined if it has no connection flags. */
export function defaultTimeoutOf(command: Command): string | undefined {
  const timeout = command.options.find(
    ({ long, helpGroupHeading }) => long === '--timeout' && helpGroupHeading === connectionHeading,
  );
  return timeout?.defaultValueDescription;
}

class ShortHelp extends Help {
  override visibleCommands(command: Command): Command[] {
    const all = super.visibleCommands(command);
    return command.parent === null ? all.filter((each) => each.helpGroup() === commonHeading) : all;
  }

  override visibleOptions(command: Command): Option[] {
    if (command.parent === null) return [];
    return super.visibleOptions(command).filter((option) => option.helpGroupHeading !== connectionHeading);
  }
}

function connectionLine(command: Command): string | undefined {
  const timeout = defaultTimeoutOf(command);
  if (timeout === undefined) return undefined;
  const flags = timeout === usualTimeout ? 'such as --context' : `with --timeout ${timeout} by default`;
  return `Connection flags, ${flags}: see "slipway help connection".\n`;
}

function withFooter(text: string, footer: string | undefined): string {
  return footer === undefined ? text : `${text}\n${footer}`;
}

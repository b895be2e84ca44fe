// Rewrites the forms of `slipway help` to the --help flag, which Commander handles.

export interface HelpRequest {
  /** The arguments to parse. */
  readonly args: readonly string[];
  /** True if the help must omit nothing. */
  readonly showsAll: boolean;
}

/** The help pages that are not commands, with their summaries. The `help` command prints them. */
export const helpTopics: ReadonlyMap<string, string> = new Map([
  ['connection', 'Show the flags that connect a command to a site'],
]);

export function isHelpFlag(arg: string): boolean {
  return arg === '--help' || arg === '-h';
}

/**
 * Turns `help [--all] [COMMAND...]` into `COMMAND... --help`, and accepts `--help --all`. Other arguments are
 * unchanged: in `update --all --help`, the flag --all belongs to `update`.
 */
export function parseHelpRequest(args: readonly string[], commandNames: readonly string[]): HelpRequest {
  const showsAll = args.includes('--all');
  const words = args.filter((arg) => arg !== '--all');
  if (words.length > 0 && words.every(isHelpFlag)) return { args: words, showsAll };
  const [first, name, ...rest] = words;
  if (first !== 'help') return { args, showsAll: false };
  if (name === undefined) return { args: ['--help'], showsAll };
  if (commandNames.includes(name)) return { args: [name, ...rest, '--help'], showsAll };
  if (name.startsWith('-') || helpTopics.has(name)) return { args: words, showsAll };
  // Without the flag, an unknown command gets an error and a suggestion.
  return { args: [name], showsAll };
}

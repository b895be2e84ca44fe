// Computes shell completions from the command definitions.

import type { Command, Option } from 'commander';
import { Contexts, type Environment } from '../../../client/contexts.ts';
import { helpTopics } from '../../help/request.ts';
import type { ServiceName } from '../../terminal.ts';

type Candidate = readonly [word: string, description?: string];

/** The arguments of the commands that parse their own command line. */
const ownArguments: Readonly<Record<string, readonly string[]>> = {
  discovery: ['--config', '--version', '--help'],
  provisioner: ['--config', '--version', '--help'],
  agent: ['status', 'reset', 'check', '--forget', '--json', '--config', '--version', '--help'],
  'mock-node': ['--help'],
} satisfies Record<ServiceName, string[]>;

/**
 * Returns one line per candidate: the word, and optionally a tab and a description. If there are none, the
 * shell completes file names.
 *
 * @param program must have loaded the command that `words` name
 * @param words the arguments up to the cursor. The last is the word to complete, and may be empty
 */
export function completionLines(program: Command, words: readonly string[], env: Environment): string {
  const partial = words.at(-1) ?? '';
  return candidates(program, words.slice(0, -1), partial, env)
    .filter(([word]) => word.startsWith(partial))
    .map((candidate) => `${candidate.filter(Boolean).join('\t')}\n`)
    .join('');
}

function candidates(
  program: Command,
  before: readonly string[],
  partial: string,
  env: Environment,
): Candidate[] {
  let command = program;
  let pending: Option | undefined;
  let argumentCount = 0;
  const valueOption = (flag: string) =>
    command.options.find(({ long, short, required }) => required && (long === flag || short === flag));
  for (const word of before) {
    if (pending !== undefined) pending = undefined;
    else if (word.startsWith('-')) pending = valueOption(word);
    else if (word !== 'help' || command !== program) {
      const subcommand = command.commands.find((each) => each.name() === word);
      if (subcommand === undefined) argumentCount++;
      else command = subcommand;
    }
  }
  if (pending !== undefined) return valuesOf(pending, partial, env).map((value) => [value]);
  const [, flag, typed = ''] = /^(--[^=]+)=(.*)$/.exec(partial) ?? [];
  if (flag !== undefined) return valuesOf(valueOption(flag), typed, env).map((value) => [`${flag}=${value}`]);

  if (before[0] === 'help' && command === program && argumentCount === 0)
    return partial.startsWith('-') ? [['--all'], ['--help']] : [...subcommandsOf(program), ...helpTopics];
  const own = command.parent === program ? ownArguments[command.name()] : undefined;
  if (own !== undefined)
    return before.at(-1)?.startsWith('-') && partial === '' ? [] : own.map((word) => [word]);
  if (partial.startsWith('-')) {
    const options = command.createHelp().visibleOptions(command);
    return options.flatMap(({ long, description }) =>
      long === undefined ? [] : [[long, description] as const],
    );
  }
  if (command.commands.length > 0) return argumentCount > 0 ? [] : subcommandsOf(command);
  const argument = command.registeredArguments[argumentCount];
  const values = argument?.name() === 'CONTEXT' ? contextNames(env) : (argument?.argChoices ?? []);
  return values.map((value) => [value]);
}

function subcommandsOf(command: Command): Candidate[] {
  return command.commands.map((each) => [each.name(), each.description()]);
}

function valuesOf(option: Option | undefined, typed: string, env: Environment): readonly string[] {
  if (option?.long === '--context') return contextNames(env);
  const parser = option?.parseArg;
  if (parser === undefined || !('listValues' in parser)) return option?.argChoices ?? [];
  const earlier = typed.slice(0, typed.lastIndexOf(',') + 1);
  return (parser.listValues as readonly string[]).map((value) => earlier + value);
}

function contextNames(env: Environment): string[] {
  return Contexts.of(env)?.names() ?? [];
}

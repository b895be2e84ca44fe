// Warns if a command's advice would go to another site when it is pasted. Much advice comes from the provisioner,
// which does not know the caller's contexts.

import { Contexts } from '../client/contexts.js';
import { ignoreErrors } from '../shared/errors.js';
import { printable } from '../shared/telemetry/printable.js';
import type { Terminal } from './terminal.js';

export interface ContextReminder {
  /** Notes each suggested command that is written to it. */
  readonly terminal: Terminal;
  /** Prints the warning, if a suggested command lacks the context. */
  finish(): void;
}

/** A command in quotes, after a colon, or on an indented line of its own. */
const suggestedCommand = /(?:["`]|: |^ +)slipway [a-z][^"`\n]*/gm;

/** Returns undefined unless the arguments select another context than the default one, and ask for text. */
export function contextReminder(args: readonly string[], terminal: Terminal): ContextReminder | undefined {
  const { env } = terminal;
  const chosen = contextIn(args);
  if (chosen === undefined || args.some((arg) => ['--json', '--help', '-h'].includes(arg))) return undefined;
  const usual = env.SLIPWAY_CONTEXT?.trim() || ignoreErrors(() => Contexts.of(env)?.currentName());
  if (usual === undefined || usual === chosen) return undefined;
  let isNeeded = false;
  const watching = (write: (text: string) => void) => (text: string) => {
    isNeeded ||= text.match(suggestedCommand)?.some((command) => !command.includes('--context')) ?? false;
    write(text);
  };
  const warning = `add --context ${chosen} to the commands above, or they use the context ${usual}`;
  return {
    terminal: { ...terminal, out: watching(terminal.out), err: watching(terminal.err) },
    finish: () => {
      if (isNeeded) terminal.err(`warning: ${printable(warning)}\n`);
    },
  };
}

function contextIn(args: readonly string[]): string | undefined {
  const index = args.findLastIndex((arg) => arg === '--context' || arg.startsWith('--context='));
  return args[index] === '--context' ? args[index + 1] : args[index]?.slice('--context='.length);
}

// Decides whether the operator has agreed to a change.
//
// A change is agreed by --yes, or by the answer "y" at a terminal. Without either, the command fails. Commands receive
// neither the flag's value nor the prompt, so they can only call `confirm`, before their first change.

import { type Command, Option } from 'commander';
import { CommandError, UsageError } from './command-error.ts';
import type { ProcessTerminal, Terminal } from './terminal.ts';

export interface Question {
  /** Such as `retire 3 nodes`. */
  readonly action: string;
  /** Such as `at site production (10.0.0.1:7420)`. */
  readonly site: string;
  /** Follows the site, and starts with its own separator. */
  readonly details?: string;
}

/** The source of a command's answers: --yes, or a person at the terminal. */
export type ConsentSource = 'FLAG' | 'TERMINAL';

interface Consent {
  readonly ask: ProcessTerminal['ask'];
  hasYes: boolean;
}

/** Private to this module, but copied if a command spreads its terminal. */
const consentKey = Symbol('consent');

type CommandTerminal = Terminal & { readonly [consentKey]?: Consent };

/** Returns --yes, which every command that calls {@link confirm} needs. */
export function yesOption(): Option {
  return new Option('-y, --yes', 'do not ask for confirmation; required without a terminal');
}

/** Returns the terminal for the program's commands. Moves the prompt and the value of --yes out of their reach. */
export function withConsent(program: Command, { ask, ...terminal }: ProcessTerminal): CommandTerminal {
  const consent: Consent = { ask, hasYes: false };
  program.hook('preAction', (_, command) => {
    consent.hasYes = command.getOptionValue('yes') === true;
    if (consent.hasYes) command.setOptionValue('yes', undefined);
  });
  return { ...terminal, [consentKey]: consent };
}

/** Returns undefined if nothing can be agreed. Use it only to do less or to print less, never to skip {@link confirm}. */
export function consentSource({ [consentKey]: consent }: CommandTerminal): ConsentSource | undefined {
  if (consent?.hasYes) return 'FLAG';
  return consent?.ask === undefined ? undefined : 'TERMINAL';
}

/** Returns text that completes "pass --yes to ...". */
export function describeQuestion({ action, site, details = '' }: Question): string {
  return `${action} ${site}${details}`;
}

/**
 * Returns only if the operator has agreed.
 *
 * @param question if it is a function, it can print a preview, and is not called with --yes
 * @param outcomeIfDeclined completes the error message "cancelled; ..."
 * @throws UsageError without a terminal and --yes, or CommandError if the operator declines
 */
export async function confirm(
  question: Question | (() => Promise<Question>),
  { [consentKey]: consent }: CommandTerminal,
  outcomeIfDeclined = 'nothing was changed',
): Promise<ConsentSource> {
  if (consent?.hasYes) return 'FLAG';
  const plan = describeQuestion(typeof question === 'function' ? await question() : question);
  if (consent?.ask === undefined) {
    throw new UsageError(
      `cannot ask for confirmation, because standard input is not a terminal; pass --yes to ${plan}`,
    );
  }
  const answer = await consent.ask(`${plan.charAt(0).toUpperCase()}${plan.slice(1)}? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new CommandError(`cancelled; ${outcomeIfDeclined}`);
  return 'TERMINAL';
}

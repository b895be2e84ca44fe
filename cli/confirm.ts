// Asks the operator to confirm a change to a site.

import { CommandError, UsageError } from './command-error.ts';
import type { Terminal } from './terminal.ts';

export interface Question {
  /** Such as `retire 3 nodes`. */
  readonly action: string;
  /** Such as `at site production (10.0.0.1:7420)`. */
  readonly site: string;
  /** Follows the site, and starts with its own separator. */
  readonly details?: string;
}

/** Returns text that completes "pass --yes to ...". */
export function describeQuestion({ action, site, details = '' }: Question): string {
  return `${action} ${site}${details}`;
}

/**
 * @param outcomeIfDeclined completes the error message "cancelled; ..."
 * @throws CommandError unless the operator agrees
 */
export async function confirm(
  question: Question,
  terminal: Terminal,
  outcomeIfDeclined = 'nothing was changed',
): Promise<void> {
  const plan = describeQuestion(question);
  if (terminal.ask === undefined) {
    throw new UsageError(
      `cannot ask for confirmation, because standard input is not a terminal; pass --yes to ${plan}`,
    );
  }
  const answer = await terminal.ask(`${plan.charAt(0).toUpperCase()}${plan.slice(1)}? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new CommandError(`cancelled; ${outcomeIfDeclined}`);
}

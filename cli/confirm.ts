// Asks the operator to confirm a change to several nodes.

import { CommandError, UsageError } from './command-error.js';
import type { Terminal } from './terminal.js';

/**
 * @param plan completes "pass --yes to ..."
 * @param outcomeIfDeclined completes the error message "cancelled; ..."
 * @throws CommandError unless the operator agrees
 */
export async function confirm(
  plan: string,
  terminal: Terminal,
  outcomeIfDeclined = 'nothing was changed',
): Promise<void> {
  if (terminal.ask === undefined) {
    throw new UsageError(
      `cannot ask for confirmation, because standard input is not a terminal; pass --yes to ${plan}`,
    );
  }
  const answer = await terminal.ask(`${plan.charAt(0).toUpperCase()}${plan.slice(1)}? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new CommandError(`cancelled; ${outcomeIfDeclined}`);
}

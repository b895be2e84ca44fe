// Makes optional calls, whose failure is shown instead of ending the command.

import { CommandError } from '../command-error.ts';

/** These calls need the cluster's database, whose outage must not hold up the status that reports it. */
export const extraTimeoutMs = 3000;

export async function extra<Response>(call: Promise<Response>): Promise<Response | CommandError> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return error;
  }
}

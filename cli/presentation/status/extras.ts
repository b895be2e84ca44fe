// Defines the result of a call whose failure a view shows, instead of ending the command.

import { CommandError } from '../../command-error.ts';

/** A response, the call's failure, or undefined if the call was not made or the site has no such list. */
export type Extra<Response> = Response | CommandError | undefined;

/** Returns the response, or undefined if the call failed. */
export function listed<Response>(response: Extra<Response>): Response | undefined {
  return response instanceof CommandError ? undefined : response;
}

// Keeps the dashboard from acting on node records that may be out of date.

import { stalenessOf } from '../../../client/staleness.ts';
import { HttpError } from './http.ts';

/** Returns the response. @throws HttpError if its records may be out of date */
export function ifCurrent<Response>(response: Response): Response {
  const problem = stalenessOf(response);
  if (problem !== undefined) throw new HttpError(409, `${problem}; try again`);
  return response;
}

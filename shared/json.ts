// Parses JSON for callers that do not report the syntax error.

import { ignoreErrors } from './errors.ts';

/** Returns undefined if the text is not valid JSON. */
export function tryParseJson(text: string): unknown {
  return ignoreErrors(() => JSON.parse(text));
}

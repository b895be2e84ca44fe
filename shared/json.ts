// Parses JSON for callers that do not report the syntax error, and recognises a parsed map.

import { ignoreErrors } from './errors.ts';

/** Returns undefined if the text is not valid JSON. */
export function tryParseJson(text: string): unknown {
  return ignoreErrors(() => JSON.parse(text));
}

/** Returns whether a value is a plain object, such as a parsed YAML map. */
export function isMap(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

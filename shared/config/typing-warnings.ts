// Warns about values that are valid but probably do not mean what their author intended. The warnings never
// quote a value, which may be a secret, unless it is a duration or a path.

import * as z from 'zod';
import { isMap } from '../json.ts';
import { monthWarning } from './durations.ts';
import { variableOf } from './environment.ts';
import { coreOf, type Setting } from './schema.ts';

/** @param settings before their paths are resolved */
export function typingWarnings(settings: unknown, known: readonly Setting[]): string[] {
  const warnings = known.flatMap(({ path, schema }) => {
    const value = path.split('.').reduce((map, key) => (isMap(map) ? map[key] : undefined), settings);
    const item = schema instanceof z.ZodArray ? coreOf(schema.element) : schema;
    const format = item instanceof z.ZodString ? item.meta()?.format : undefined;
    const values = isMap(value) ? Object.values(value) : [value].flat();
    return values.flatMap((each) => {
      const warning = typeof each === 'string' ? warningAbout(each, path, format) : undefined;
      return warning === undefined ? [] : [`${path}: ${warning}`];
    });
  });
  return [...new Set(warnings)];
}

/** The variable references of shells, Windows and template engines. */
const variableReference =
  /\$\{\w+(?::?[-?][^}]{0,200})?\}|^\$[A-Z_][A-Z0-9_]*(?:$|[/:])|^%\w+%|\{\{ ?[\w.]+ ?\}\}/;

function warningAbout(value: string, path: string, format: unknown): string | undefined {
  // A shell expands the variables in a hook.
  if (format === 'shell') return undefined;
  if (variableReference.test(value)) {
    return `variables are not expanded, so the value is used as written; set ${variableOf(path)} in the environment instead`;
  }
  if (value.includes('\ufffd')) return 'contains bytes that are not valid UTF-8; save the file as UTF-8';
  // Typographic quotes. One such character in a regular expression would double the memory of a bundle's source.
  if (/^[\u201c\u2018\u201e].*[\u201d\u2019\u201c]$/s.test(value))
    return 'the typographic quotes are part of the value; use " or \'';
  if (format === 'secret' && /^(["']).*\1$/s.test(value)) return 'the quotes are part of the value';
  return format === 'duration' ? monthWarning(value) : undefined;
}

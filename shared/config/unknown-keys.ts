// Reports unknown keys in a configuration file. They are usually typos that would otherwise be ignored.

import * as z from 'zod';
import type { Problem } from '../config-error.ts';
import { isMap } from '../json.ts';
import { nearest } from './nearest.ts';
import { coreOf, fieldOf } from './schema.ts';

/** Returns the dotted paths of all keys that are not in the schema, in file order. */
export function unknownKeys(value: unknown, schema: z.core.$ZodType, path = ''): string[] {
  const core = coreOf(schema);
  if (core instanceof z.ZodArray && Array.isArray(value)) {
    return value.flatMap((element, index) => unknownKeys(element, core.element, `${path}[${index}]`));
  }
  if (!(core instanceof z.ZodObject || core instanceof z.ZodRecord) || !isMap(value)) return [];
  // Such a map validates its own keys, because YAML reads a secret in braces as a key.
  if (core.meta()?.secretKeys !== undefined) return [];
  return Object.entries(value).flatMap(([key, inner]) => {
    const innerPath = path === '' ? key : `${path}.${key}`;
    const field = fieldOf(core, key);
    return field === undefined ? [innerPath] : unknownKeys(inner, field, innerPath);
  });
}

/**
 * Builds the problem for an unknown key, with a suggestion if there is one.
 *
 * @param known the paths of all settings and their parent maps
 */
export function unknownKeyProblem(path: string, known: readonly string[]): Problem {
  if (known.includes(path)) return { path, message: `expected to be nested: ${nestedForm(path)}` };
  const closest = nearest(path, known) ?? nearestByName(path, known);
  return { path, message: `unknown setting${closest === undefined ? '' : `; did you mean ${closest}?`}` };
}

/** Formats a dotted path such as `tls.mode` as nested YAML. */
function nestedForm(path: string): string {
  return path.split('.').reduceRight((inner, part) => `${part}: ${inner === '' ? '…' : `{ ${inner} }`}`, '');
}

/** Finds a setting with the same name in another map, such as `tls.mode` for `mode`. */
function nearestByName(path: string, known: readonly string[]): string | undefined {
  const name = lastPart(path);
  return known.find((candidate) => candidate !== path && lastPart(candidate) === name);
}

function lastPart(path: string): string {
  return path.slice(path.lastIndexOf('.') + 1);
}
